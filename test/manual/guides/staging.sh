cluster 0
example_app
sed -i '/^  db:$/i\  report:\n    image: shop-web\n    command: [python, migrate.py]\n    environment: *database\n    x-skein: {cron: {schedule: "@daily"}}\n' compose.yaml
export GIT_AUTHOR_NAME=dev GIT_AUTHOR_EMAIL=dev@example.com GIT_COMMITTER_NAME=dev GIT_COMMITTER_EMAIL=dev@example.com
printf '*.env\n' | tee .gitignore >.dockerignore
git init -q .
git add .
git commit -q -m 'Open the shop'

greets() { prints "^$2" curl -fsS "http://$1.example.com"; }
visit_staging() { curl -fsS -H 'Host: staging.example.com' "http://$NODE_ADDRESS$1"; }
running() { skein ps -q --filter "label=com.docker.stack.namespace=$1" | sort; }
quietly() {
	local printed
	printed=$("$@" 2>&1) || fail "$*: $printed"
	echo "$printed"
	! grep -qi warning <<<"$printed" || fail "$* warns"
}

@run --env-file staging.env staging
greets shop Welcome
prints '^Welcome' visit_staging /

sed -i s/Welcome/Hello/ app.py
@run git commit
@run skein deploy staging
prints '^Hello' visit_staging /
greets shop Welcome
prints Hello skein run --like staging_migrate -- grep Hello app.py

fill 'skein deploy --env-file staging.env' '! skein deploy --env-file staging.env'
@run --env-file staging.env
said 'env file of stack staging'
greets shop Welcome

@run --images-from staging
greets shop Hello
@run stack history
said 'Greet visitors'
prints "$(git rev-parse --short=7 HEAD)" skein status shop
prints '^name: shop$' skein stack config shop

# A laptop and CI take turns. CI has another folder and no env file, and neither restarts what the other has deployed.
git clone -q . ~/runner
before=$(running shop && running staging)
for folder in ~/runner "$PWD"; do
	(cd "$folder" && quietly skein deploy staging && quietly skein deploy shop --images-from staging)
done
[ "$(running shop && running staging)" = "$before" ] || fail "an unchanged deploy has restarted a container"

(
	cd ~/runner
	sed -i s/Hello/Howdy/ app.py
	git commit -q -a -m 'Greet them again'
	quietly skein deploy staging
	quietly skein deploy shop --images-from staging
)
greets shop Howdy
git pull -q ~/runner

curl -fsS -d item=teapot http://shop.example.com/orders
skein swarm recovery-key ~/recovery.key
skein backup target set --recovery-key ~/recovery.key offsite s3://backups/shop/
skein service update -d --label-add skein.backup.shop_pg.to=offsite --label-add skein.backup.shop_pg.schedule=off shop_db
skein backup run shop_pg
@run --into staging_pg
eval "$(grep 'ALTER ROLE' ~/said)"
@run --force staging_migrate
await teapot visit_staging /orders
quietly skein deploy staging
prints 'staging_report .*frozen' skein cron ls
