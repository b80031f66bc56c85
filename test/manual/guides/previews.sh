cluster 0
database
image app
cat >>compose.yaml <<'END'
  web: {image: app, routes: ["shop.example.com:8080"], depends_on: [db], environment: {STRIPE_KEY: "${STRIPE_KEY:-}", MAPS_KEY: "${MAPS_KEY:-}"}}
volumes: {pg: {x-skein: {backup: {to: offsite, schedule: "off"}}}}
END
skein swarm recovery-key recovery.key
skein backup target set --recovery-key recovery.key offsite s3://backups/shop/
printf 'STRIPE_KEY=real-stripe\nMAPS_KEY=real-maps\n' >production.env
skein deploy --env-file production.env shop
sql "create table users as select 7 id, 'ann@shop.test' email"
skein backup run shop_pg

refused preview.domain skein deploy --preview pr-7 shop
@run preview.domain
@run --preview pr-7
@run preview ls
said 'shop--pr-7 .*awake'
await '^app$' curl -fsS -H 'Host: shop-example-com--pr-7.preview.example.com' "$NODE_ADDRESS"
refused 'does not exist' sql 'table users' shop--pr-7_db
@run rm shop pr-7

cp production.env .env
@run exit code
said 'preview allow shop MAPS_KEY STRIPE_KEY$' '^exit code 1$'
@run env set
refused 'preview allow shop MAPS_KEY$' skein deploy --preview pr-7 shop
@run allow shop MAPS_KEY
skein plan --preview pr-7 shop
prints MAPS_KEY skein preview allow shop
skein preview allow --revoke shop MAPS_KEY
refused 'preview allow shop MAPS_KEY$' skein deploy --preview pr-7 shop
skein preview rm shop pr-7
skein preview allow shop MAPS_KEY

@run user create
SKEIN_TOKEN=$(skein token create previews)
export SKEIN_TOKEN BRANCH=feature/Login
@run --wait-turn
said shop-example-com--feature-login-
prints STRIPE_KEY=sk_test_123 skein exec "$(skein preview ls -q)_web" -- env
refused 'that you may see' sql 'table users'
@run rm shop "$BRANCH"
unset SKEIN_TOKEN
prints '^$' skein preview ls -q

yaml mask: >compose.override.yaml
@run --from-backup
prints '^7.7@example.com$' sql 'table users' shop--pr-8_db
refused 'only in previews' skein deploy --profile preview shop
prints ann@shop.test sql 'table users'
