cluster 0
database
image app
cat >>compose.yaml <<'END'
  web: {image: app, routes: ["shop.example.com:8080"], depends_on: [db]}
volumes: {pg: {x-skein: {backup: {to: offsite, schedule: "off"}}}}
END
skein swarm recovery-key recovery.key
skein backup target set --recovery-key recovery.key offsite s3://backups/shop/
skein deploy shop
sql "create table users as select 7 id, 'ann@shop.test' email"
skein backup run shop_pg

refused preview.domain skein deploy --preview pr-7 shop
@run preview.domain
@run preview ls
said 'shop--pr-7 .*awake'
await '^app$' curl -fsS -H 'Host: shop-example-com--pr-7.preview.example.com' "$NODE_ADDRESS"
refused 'does not exist' sql 'table users' shop--pr-7_db
@run rm shop pr-7

@run user create
SKEIN_TOKEN=$(skein token create previews)
export SKEIN_TOKEN BRANCH=feature/Login
@run --wait-turn
said shop-example-com--feature-login-
refused 'that you may see' sql 'table users'
@run rm shop "$BRANCH"
unset SKEIN_TOKEN
prints '^$' skein preview ls -q

yaml mask: >compose.override.yaml
@run --from-backup
prints '^7.7@example.com$' sql 'table users' shop--pr-8_db
prints ann@shop.test sql 'table users'
