# as_admin NODE PATH [CURL-ARGUMENT...] is a visit with the cookies of one login.
as_admin() { visit "$1" "$2" -b ~/cookies "${@:3}"; }

# rest NODE ROUTE [CURL-ARGUMENT...] calls the REST API as the editor does, with a nonce against CSRF from an earlier request.
rest() {
	local nonce
	nonce=$(as_admin "$1" '/wp-admin/admin-ajax.php?action=rest-nonce') &&
		as_admin "$1" "/?rest_route=/wp/v2/$2" -H "X-WP-Nonce: $nonce" "${@:3}"
}

# editor NODE loads the front page while logged in, and one of its versioned assets, and then saves a draft.
# Each node's editor has a draft of its own, or the response could show what another has just saved.
declare -A drafts
editor() {
	local page asset title=title$RANDOM
	page=$(as_admin "$1" /) &&
		require_text 'id="wpadminbar"' "$page" &&
		asset=$(grep -Eo '/wp-includes/[a-z/.-]+\.(css|js)\?ver=[0-9a-z.]+' <<<"$page" | shuf -n 1) &&
		visit "$1" "${asset:?}" &&
		page=$(rest "$1" "posts/${drafts[$1]}" -d "title=$title") &&
		require_text "$title" "$page"
}

require_text() {
	grep -qF "$1" <<<"$2" && return
	echo "no $1 in: ${2:0:300}" >&2
	return 1
}

header() { visit "$1" / -o /dev/null -w "%header{$2}\n"; }
query() { skein exec shop_db -- sh -c 'mariadb -u wordpress -p"$MARIADB_PASSWORD" wordpress --skip-column-names -e "$1"' - "$1"; }
use_tag() { sed -i "s/image: wordpress:.*/image: wordpress:$1/" compose.yaml; }

# dashboard prints the page's headings. WordPress skips its check of the database's version on the first visit after an upgrade.
dashboard() {
	as_admin n3 /wp-admin/ -L -o /dev/null &&
		as_admin n3 /wp-admin/ -L | grep -E '<title>|<h1>'
}

# count_logins prints how many replicas have accepted the login so far, and fails if one does not.
count_logins() {
	as_admin n1 / -D ~/headers -o ~/page && grep -q 'id="wpadminbar"' ~/page || fail "a replica has refused the login"
	grep -i '^replica:' ~/headers >>~/replicas
	sort -u ~/replicas | wc -l
}

cluster 2
standin wordpress wordpress:7.1
standin mariadb mariadb:11.8
turn_on_https
add_backup_target
project wordpress

@run skein deploy
await valid skein certificate ls
skein exec -i shop_web -- sh -c 'mkdir -p wp-content/mu-plugins && cat >wp-content/mu-plugins/shop.php' <shop.php
await 'Success' visit n1 '/wp-admin/install.php?step=2' \
	-d weblog_title=Shop -d user_name=admin -d admin_password=sesame -d admin_password2=sesame -d admin_email=ops@example.com
visit n2 /wp-login.php -c ~/cookies -d log=admin -d pwd=sesame
prints Dashboard dashboard
await '^2$' count_logins

# The dashboard tells of a new WordPress, but neither offers that update nor accepts it. Plugins can still be updated.
prints 'WordPress 99.0</a> is available! Please notify' as_admin n1 /wp-admin/
as_admin n1 /wp-admin/update-core.php >~/updates
prints '<h2>Plugins' cat ~/updates
if grep do-core-upgrade ~/updates; then fail "the dashboard offers to update WordPress"; fi
prints 'not allowed to update this site' as_admin n1 '/wp-admin/update-core.php?action=do-core-upgrade' --no-fail

# Without the database the site fails, but the health check's page does not. Nor is it a redirect, which curl would count as a success.
health_url=$(grep -o 'http://127.0.0.1/[^"]*' compose.yaml)
skein scale shop_db=0
refused 'error: 500' visit n1 /
prints '^200$' skein exec shop_web -- curl -s -o /dev/null -w '%{http_code}' "$health_url"
skein scale shop_db=1
await Dashboard dashboard

# WordPress sees the client's address, whatever the client claims.
client=$(visit n2 / -o /dev/null -w '%{local_ip}')
prints "^$client https$" visit n2 / -H 'X-Real-Ip: 192.0.2.1' -H 'X-Forwarded-For: 192.0.2.1' -o /dev/null -w '%header{client}'

# An upload above PHP's default limit is there for every replica.
head -c 3M /dev/zero | tr '\0' x >~/prices.txt
upload=$(rest n1 media -F "file=@$HOME/prices.txt" | jq -r '.source_url | ltrimstr("https://shop.example.com")')
serves_upload() { visit "$1" "$upload" | cmp - ~/prices.txt; }
for node in n1 n1 n2 n2 n3 n3; do
	serves_upload $node
done

# A scheduled job runs once, in the cron job and not in a visitor's request.
prints true as_admin n1 '/wp-admin/admin-ajax.php?action=shop_schedule'
job_runs() { query "SELECT GROUP_CONCAT(meta_value) FROM wp_postmeta WHERE meta_key = 'shop_job'"; }
await '^cli$' job_runs
skein freeze shop_cron
await '' skein cron run cron # refused while a scheduled run lasts
@run cron run
skein unfreeze shop_cron
prints '^cli$' job_runs

for node in n1 n2 n3; do
	drafts[$node]=$(rest $node posts -d title=Draft | jq .id)
done

start_traffic editor
@run skein scale
await '^4$' count_logins
prints '^1$' eval 'node_of shop_web | sort -u | wc -l'
skein scale shop_web=2
require_no_failed_visit "scaling"

skein build -q -t wordpress:7.2 --target good .
skein build -q -t wordpress:7.3 --target bad .
database_version=$(query "SELECT option_value FROM wp_options WHERE option_name = 'db_version'")

use_tag 7.2
start_traffic editor
@run skein deploy
await '^2$' eval 'skein service ps --format "{{.CurrentState}}" shop_web | grep -c Running'
require_no_failed_visit "a new version"
prints '^2$' header n1 release
prints link_price query 'DESCRIBE wp_links'
prints "^$((database_version + 1))$" query "SELECT option_value FROM wp_options WHERE option_name = 'db_version'"
prints Dashboard dashboard

use_tag 7.3
start_traffic editor
@run exit code
said 'rolled back' '^exit code 2$'
stop_traffic "a bad version"
for node in n1 n2 n3; do
	prints '^2$' header $node release
	editor $node >/dev/null
done

# The tables keep the bad release's version, of which only the dashboard complains.
prints 'Database Update Required' dashboard
use_tag 7.2
skein deploy
prints Dashboard dashboard

# The health check cannot notice a wrong setting for the database, so the migration stops that deploy.
sed -i 's/WORDPRESS_DB_USER: wordpress/WORDPRESS_DB_USER: nobody/' compose.yaml
refused 'Error establishing a database connection' skein deploy
sed -i 's/WORDPRESS_DB_USER: nobody/WORDPRESS_DB_USER: wordpress/' compose.yaml
prints '^wordpress$' skein exec shop_web -- printenv WORDPRESS_DB_USER

rest n1 posts/1 -d title=Before >/dev/null
@run backup run
said shop_content shop_db
rest n1 posts/1 -d title=After >/dev/null
skein exec shop_web -- rm ".$upload"
refused 'differ|EOF' serves_upload n1

@run backup restore
said 'shop_db: restored' 'shop_content: restored'
await '"raw":"Before"' rest n1 'posts/1&context=edit'
serves_upload n1

prints 'shop_db: verified' skein backup verify shop_db
prints 'shop_content: verified' skein backup verify shop_content

answer 'SELECT user_login FROM wp_users;' exit
@run skein exec
said '\| admin'

@run mariadb-dump
prints 'CREATE TABLE .wp_posts' cat shop.sql
@run home_url
said '^https://shop.example.com$'
skein backup get shop_content "${upload#/wp-content/}" | cmp - ~/prices.txt

# Staging has production's data, under its own address and with its own keys.
@run staging_content
prints '^Before$' skein exec staging_db -- sh -c 'mariadb -u wordpress -p"$MARIADB_PASSWORD" wordpress -Ne "SELECT post_title FROM wp_posts WHERE id = 1"'
skein exec staging_web -- cat ".$upload" | cmp - ~/prices.txt
[ "$(skein exec staging_web -- printenv WORDPRESS_AUTH_KEY)" != "$(skein exec shop_web -- printenv WORDPRESS_AUTH_KEY)" ]
skein deploy staging
prints 'staging_cron .* frozen' skein cron ls
prints '^https://staging.example.com$' skein run --like staging_cron -- php -r 'require "wp-load.php"; echo home_url();'
skein stack rm staging

yaml wp-login.php | sed 's/^/      /' >~/login-routes
sed -i "/^    routes:/r $HOME/login-routes" compose.yaml
skein deploy
await 'error: 403' eval '! visit n1 /wp-login.php'
refused 'error: 403' visit n1 /xmlrpc.php
visit n1 / >/dev/null
