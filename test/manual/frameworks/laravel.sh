shop_sql() { skein exec shop_db -- psql -U shop -Atc "$1"; }

# paste_into_middleware CLASS TEXT puts the page's snippet that has TEXT into that class.
paste_into_middleware() {
	code php "$2" >~/snippet
	sed -i "/The page's line goes here/r $HOME/snippet" "app/Http/Middleware/$1.php"
}

# tool_image IMAGE PATH makes an image that has only the app's script of that name.
tool_image() {
	local root
	root=$(mktemp -d)
	install -D "tools/${2##*/}" "$root$2"
	tar -C "$root" -c . | skein import - "$1" >/dev/null
}

# browse NODE PATH [CURL-ARGUMENT...] is a visit with the cookies of that node's visitor.
browse() { visit "$@" -b ~/"cookies-$1" -c ~/"cookies-$1"; }

csrf_token() { grep -oP 'name="_token" value="\K[^"]+'; }

# place_order NODE loads the shop and its script, submits the form, and finds the item in its session after the redirect.
place_order() {
	local item=item-$RANDOM page script token cart
	page=$(browse "$1" /) &&
		script=$(grep -m1 -oP 'src="https://shop.example.com\K/build/assets/[^"]+' <<<"$page") &&
		browse "$1" "$script" | grep version &&
		token=$(csrf_token <<<"$page") &&
		cart=$(browse "$1" /orders -L -d "_token=$token&item=$item") &&
		[ "$cart" = "$item" ]
}

# require_from_every_replica PATH FILE requests PATH with n1's session until all three replicas have responded, each time with that content.
require_from_every_replica() {
	local node replica end=$((SECONDS + PATIENCE))
	local -A seen=()

	while ((${#seen[@]} < 3)); do
		((SECONDS < end)) || fail "only these replicas have served $1: ${!seen[*]}"

		for node in n1 n2 n3; do
			replica=$(visit $node "$1" -b ~/cookies-n1 -o ~/response -w '%header{replica}')
			cmp ~/response "$2"
			seen[$replica]=true
		done
	done
}

served_script() { visit "$1" "$(visit "$1" / | grep -m1 -oP 'src="https://shop.example.com\K[^"]+')"; }
status_through() { status --connect-to "::${NODE_ADDRESS%.*}.${1#n}" "https://shop.example.com$2"; }

cluster 2
standin php php:8.4-apache
postgres_image
turn_on_https
add_backup_target
start_s3

project laravel
tool_image composer:2 /usr/bin/composer
tool_image node:26-slim /usr/local/bin/npm
paste_into_middleware TrustProxies "\$proxies"
paste_into_middleware PreventRequestsDuringMaintenance "\$except"
sed -i "s/'throw' => false/$(grep -o "'throw' => [a-z]*" "$PAGE")/" config/filesystems.php
code php "'/up'" >>routes/web.php
code php orders:remind >>routes/console.php

# A Laravel project has a developer's .env, whose key would fail every page.
printf 'APP_KEY=too-short\nAPP_DEBUG=true\n' >.env

busybox nc -ll -p 587 -e tools/smtp-server 3>&- &
fill smtp.example.com "$(getent hosts nas.example.com | cut -d' ' -f1)"
fill YOUR-PASSWORD sesame
@run PROD_MAIL_HOST
@run skein deploy
# Only the test has a postgres:17 that is not from a registry.
if grep -i warning ~/said | grep -v 'image postgres:17'; then fail "the first deploy has a warning"; fi
prints '^3$' eval 'node_of shop_web | sort -u | wc -l'
refused 'No such file' skein exec web -- ls .env

# What the app sees of a client, and what it logs.
for node in n1 n2 n3; do
	await '^200$' status_through $node /up
	prints "^${NODE_ADDRESS%.*}.254 https://shop.example.com$" visit $node /client -H 'X-Forwarded-For: 192.0.2.1'
done
await 'production.INFO: A client asked' skein logs web
prints '^https://shop.example.com/cart$' visit n1 /cart/ -o /dev/null -w '%{redirect_url}'
refused 419 visit n1 /orders -d item=unprotected

# Every replica has the session and the upload, which is larger than PHP allows by default.
place_order n1
browse n1 /cart >~/cart
prints '^item-' cat ~/cart
require_from_every_replica /cart ~/cart

head -c 9M /dev/urandom >~/photo
browse n1 /photo -F "_token=$(browse n1 / | csrf_token)" -F "photo=@$HOME/photo"
require_from_every_replica /photo ~/photo
bucket cat photo | cmp - ~/photo

# An upload that the store refuses is an error.
refused SignatureDoesNotMatch skein run --like web -e AWS_SECRET_ACCESS_KEY=wrong -- php artisan photo:replace

# Mail reaches the server, with the login. Without a server, it is an error.
skein exec web -- php artisan receipt:send
prints "^AUTH PLAIN $(printf 'shop\0shop\0sesame' | base64)" cat ~/mail
prints '^From: Shop <noreply@shop.example.com>' cat ~/mail
prints '^Thank you' cat ~/mail
refused 'Connection could not be established' skein run --like web -e MAIL_HOST= -- php artisan receipt:send

start_traffic place_order
@run skein scale
prints '^5/5$' replicas shop_web
skein scale web=3 worker=2
require_no_failed_visit scaling

# A good version, while a worker is in the middle of a job.
skein exec web -- php artisan jobs:start-long
await 'long job began' shop_sql 'SELECT name FROM events'
cp -r next-version/. .
start_traffic place_order
@run skein deploy -m
require_no_failed_visit 'a deploy with a migration'
prints 'version 2' served_script n1
shop_sql 'SELECT count(note) FROM orders'

await 'long job ended' shop_sql 'SELECT name FROM events'
prints '^1$' shop_sql "SELECT count(*) FROM events WHERE name = 'long job began'"
await '^0$' shop_sql 'SELECT count(*) FROM jobs'
prints '^1$' shop_sql "SELECT string_agg(DISTINCT confirmations::text, ' ') FROM orders"

# A bad version, whose health check passes.
cp resources/views/shop.blade.php ~/good-view
echo "{{ \$missing }}" >>resources/views/shop.blade.php
echo 'console.log("version 3");' >resources/js/app.js
start_traffic place_order
@run exit code
said 'rolled back' '^exit code 2$' 'Undefined variable .missing'
stop_traffic 'a bad deploy'
prints 'Undefined variable .missing' skein logs web
for node in n1 n2 n3; do
	prints 'version 2' served_script $node
	place_order $node
done

# Through all of that, the scheduler has run once in each minute.
await '^t$' shop_sql "SELECT count(*) >= 2 FROM events WHERE name = 'scheduler ran'"
prints '^00:01:00$' shop_sql "
	SELECT string_agg(DISTINCT gap::text, ' ') FROM (
		SELECT date_trunc('minute', time) - lag(date_trunc('minute', time)) OVER (ORDER BY time) AS gap
		FROM events WHERE name = 'scheduler ran'
	) AS gaps"
await 'Sent the reminders' skein cron logs scheduler
@run cron logs

# Maintenance mode reaches every replica, spares the health check, and lasts through a deploy.
@run artisan down
for node in n1 n2 n3 n1 n2 n3 n1 n2 n3; do
	prints '^503$' status_through $node /
	prints '^200$' status_through $node /up
done

cp ~/good-view resources/views/shop.blade.php
skein deploy
prints '^503$' status_through n1 /

@run artisan up
for node in n1 n2 n3; do
	prints 'version 3' served_script $node
	place_order $node
done

@skip tinker # Debian has no package of it
@run migrate:status
said 'add_note_to_orders .* Ran'

orders=$(shop_sql 'SELECT count(*) FROM orders')
@run backup run
shop_sql 'DELETE FROM orders'
@run backup restore
await "^$orders$" shop_sql 'SELECT count(*) FROM orders'

# The app and its workers are back on the restored database.
await version place_order n1
await '^1$' shop_sql "SELECT string_agg(DISTINCT confirmations::text, ' ') FROM orders"
