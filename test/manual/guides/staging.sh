cluster 0
example_app
sed -i '/^  db:$/i\  report:\n    image: shop-web\n    command: [python, migrate.py]\n    environment: *database\n    x-skein: {cron: {schedule: "@daily"}}\n' compose.yaml
sed -i '/^  db:$/i\  worker:\n    image: shop-web\n    command: [python, -c, "import signal; signal.pause()"]\n    stop_signal: SIGKILL\n' compose.yaml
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

# Production does not get the files of a commit that has failed on staging. A revert ends that, though it changes nothing there.
sed -i s/migrate.py/missing.py/ compose.yaml
git commit -q -a -m 'Break the migration'
refused missing.py skein deploy staging
refused "checkout of commit $(git rev-parse --short=7 HEAD~)" skein deploy shop --images-from staging
echo "$got"
git checkout -q HEAD~
skein plan shop --images-from staging
git checkout -q -
git revert --no-edit HEAD
skein deploy staging

curl -fsS -d item=teapot http://shop.example.com/orders
skein swarm recovery-key ~/recovery.key
skein backup target set --recovery-key ~/recovery.key offsite s3://backups/shop/
echo 'x-skein: {backup: {to: offsite, schedule: "off"}}' >>compose.yaml
skein deploy shop --images-from staging
skein backup run shop_pg
yaml 'replicas: 0' >staging.yaml
yaml 'override off' >>staging.yaml
@run --into staging_pg
prints '^0/0' replicas staging_worker
prints '^1/1' replicas shop_worker
prints 'shop_pg +offsite' skein backup status
if grep -E 'staging_pg +offsite' <<<"$got"; then fail "staging has backups"; fi
eval "$(grep 'ALTER ROLE' ~/said)"
@run --force staging_migrate
await teapot visit_staging /orders
quietly skein deploy staging
prints 'staging_report .*frozen' skein cron ls
