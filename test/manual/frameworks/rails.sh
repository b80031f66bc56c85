# attribute NAME prints the values of that attribute in the HTML of its input.
attribute() { grep -o " $1=\"[^\"]*" | cut -d'"' -f2; }

# order NODE ITEM [CURL-ARGUMENT...] does what a browser does: it loads the form and its stylesheet, and submits the form.
# ~/ordered lists the orders that the app has accepted.
order() {
	local session=(-b ~/"cookies.$1" -c ~/"cookies.$1") page stylesheet token
	page=$(visit "$1" / "${session[@]}") &&
		stylesheet=$(attribute href <<<"$page" | grep -E '^/assets/application-[0-9a-f]+\.css$') &&
		token=$(grep authenticity_token <<<"$page" | attribute value) &&
		visit "$1" "$stylesheet" >/dev/null &&
		visit "$1" /orders "${session[@]}" -H 'Origin: https://shop.example.com' -F "authenticity_token=$token" -F "item=$2" "${@:3}" &&
		echo "$2" >>~/ordered
}

shopper() { order "$1" "$1-$EPOCHREALTIME"; }

# on_every_replica FUNCTION calls "FUNCTION NODE" until it has printed the names of three replicas. No call may fail.
on_every_replica() {
	local node end=$((SECONDS + PATIENCE))
	: >~/replicas
	until [ "$(sort -u ~/replicas | wc -l)" = 3 ]; do
		[ $SECONDS -lt $end ] || fail "$1 has reached only $(sort -u ~/replicas)"
		for node in n1 n2 n3; do
			"$1" $node >>~/replicas
		done
	done
}

# open_socket NAME ORIGIN subscribes to the orders, and leaves all that the server sends in ~/socket.NAME.
open_socket() {
	local subscribe='{"command":"subscribe","identifier":"{\"channel\":\"OrdersChannel\"}"}'
	: >~/"socket.$1"
	openssl s_client -quiet -connect shop.example.com:443 >~/"socket.$1" 2>/dev/null 3>&- < <(
		printf '%s\r\n' 'GET /cable HTTP/1.1' 'Host: shop.example.com' "Origin: $2" 'Connection: Upgrade' 'Upgrade: websocket' \
			'Sec-WebSocket-Version: 13' "Sec-WebSocket-Key: $(openssl rand -base64 16)" ''
		await '^HTTP/1.1 101' head -n 1 ~/"socket.$1"

		# A text frame: its type, its length with the bit for a mask, and a mask of zeros.
		printf '\x81%b\0\0\0\0%s' "\\x$(printf %x $((128 + ${#subscribe})))" "$subscribe"
	) &
}

# open_sockets opens one on each replica, and lists their processes in $sockets.
open_sockets() {
	local name
	sockets=()
	for name in a b c; do
		open_socket $name https://shop.example.com
		sockets+=($!)
		await . grep -ao confirm_subscription ~/socket.$name
	done
	prints '^3$' eval "grep -aho '\"replica\":\"[^\"]*' ~/socket.[abc] | sort -u | wc -l"
}

# broadcast_arrives ITEM orders that, and waits until a worker has told every socket.
broadcast_arrives() {
	local name
	order n1 "$1"
	for name in a b c; do
		await . grep -ao "shipped $1" ~/socket.$name
	done
}

query() { skein exec shop_db -- psql -U postgres -d shop -Atc "$1"; }
count_events() { query "select count(*) from events where name = '$1'"; }

require_each_order_shipped_once() {
	await '^0$' query 'select count(*) from orders where shipments = 0'
	diff <(sort ~/ordered) <(query 'select item from orders where shipments = 1' | sort)
}

cluster 2
standin ruby ruby:3.3-slim
standin redis redis:8
postgres_image
add_backup_target
turn_on_https
start_s3

# The app is what the generator of Rails makes, with its Dockerfile and the page's gems. Debian lacks what is skipped.
skein run --rm --network none -e GEMS="$(code ruby 'gem "sidekiq"')" ruby:3.3-slim sh -ec '
	{
		rails new /shop --quiet --database postgresql --asset-pipeline propshaft --skip-bundle --skip-git \
			--skip-javascript --skip-bootsnap --skip-test --skip-brakeman --skip-rubocop
		cd /shop
		echo "$GEMS" >>Gemfile
		bundle install --quiet
		bin/rails active_storage:install
	} >&2
	tar -c .
' | tar -x
skein tag ruby:3.3-slim "ruby:$(sed -n 's/^ARG RUBY_VERSION=//p' Dockerfile)-slim"
project rails
sed -i '$i draw :shop' config/routes.rb

# What the page has the user paste.
code ruby assume_ssl >>config/environments/production.rb
code ruby sidekiq-ready >config/initializers/sidekiq.rb
yaml 'service: S3' >>config/storage.yml
sed -i '/^production:/,$d' config/cable.yml
yaml 'adapter: redis' >>config/cable.yml
sed -i 's/^  pool: .*/  pool: 7/' config/database.yml

@run S3_ENDPOINT
@run skein deploy
refused '^$' grep ^warning: ~/said
prints '^3$' eval 'node_of shop_web | sort -u | wc -l'
for node in n1 n2 n3; do
	await 'Version 1' visit $node /
done

# Every replica sees the visitor's address and session, and the same cache. Rails would take a private address for a proxy's.
ip address add 203.0.113.7/32 dev lo
visit n1 / -c ~/cookies >/dev/null
first_replica=$(visit n1 /visitor -b ~/cookies | jq -er .session)
cached=$(visit n1 /visitor | jq -er .cached)
knows_visitor() {
	visit "$1" /visitor -b ~/cookies --interface 203.0.113.7 -H 'X-Forwarded-For: 192.0.2.1' >~/visitor
	prints "^203.0.113.7 https://shop.example.com/visitor $first_replica $cached\$" jq -r '"\(.address) \(.url) \(.session) \(.cached)"' ~/visitor
	jq -r .replica ~/visitor
}
on_every_replica knows_visitor
refused 422 visit n1 /orders -b ~/cookies -F item=without-token

# An upload is in the bucket, every replica can read it, and its signed link works.
echo 'a teapot' >~/photo.txt
order n1 teapot -F "photo=@$HOME/photo.txt"
prints '^a teapot$' bucket cat "$(query 'select key from active_storage_blobs')"
reads_photo() {
	visit "$1" /photo/teapot -o ~/photo -w '%header{replica}\n'
	cmp ~/photo.txt ~/photo
}
on_every_replica reads_photo
prints '^a teapot$' curl -fsSL https://shop.example.com/photo/teapot/link

# Action Cable refuses a page of another host.
open_socket foreign https://other.example.com
await 'Request origin not allowed: https://other.example.com' skein logs shop_web

# Redis keeps its queues through a restart, and Action Cable subscribes again.
open_sockets
broadcast_arrives before-restart
skein exec shop_redis -- redis-cli lpush queue:unread job
skein restart shop_redis
prints '^1$' skein exec shop_redis -- redis-cli llen queue:unread
await '^3$' eval 'skein exec shop_redis -- redis-cli pubsub numsub shop_production:orders | tail -n 1'
broadcast_arrives after-restart

start_traffic shopper
@run skein scale
prints '^4/4' replicas shop_web
skein scale shop_web=3
require_no_failed_visit scaling

# The new version has another stylesheet, and shows a column that only its migration adds.
echo 'h1 { color: teal }' >>app/assets/stylesheets/application.css
sed -i 's/Version 1/Version 2, <%= Order.where.not(note: nil).count %> notes/' app/views/orders/new.html.erb
cat >db/migrate/20250201000000_add_note_to_orders.rb <<-'END'
	class AddNoteToOrders < ActiveRecord::Migration[7.2]
	  def change = add_column(:orders, :note, :string)
	end
END
skein run --like shop_web -- bin/rails runner LongJob.perform_later
await '^1$' count_events 'long job started'

start_traffic shopper
@run Add a note
require_no_failed_visit 'a deploy with a migration'
prints 'Version 2, 0 notes' visit n1 /
prints '^3$' eval 'node_of shop_web | sort -u | wc -l'
await '^1$' count_events 'long job finished'
prints '^1$' count_events 'long job started'
require_each_order_shipped_once

# The deploy has closed the old version's sockets, and clients that reconnect get broadcasts again.
for socket in "${sockets[@]}"; do
	await '^closed$' sh -c "kill -0 $socket 2>/dev/null || echo closed"
done
open_sockets
broadcast_arrives after-deploy

# The bad version passes db:prepare, which loads no controller, and crashes when Puma and Sidekiq boot.
echo 'class BrokenController < MissingController; end' >app/controllers/broken_controller.rb
start_traffic shopper
exit_code=0
skein deploy >~/bad-deploy 2>&1 || exit_code=$?
require_no_failed_visit 'a bad deploy'
prints '^2$' echo $exit_code
prints 'rolled back' cat ~/bad-deploy
prints 'uninitialized constant MissingController' cat ~/bad-deploy
await 'uninitialized constant MissingController' skein logs # The worker may crash first, and the rollback then stops Puma before it has failed.
prints 'Version 2' visit n1 /
require_each_order_shipped_once

# No deploy has run the report. Counting the runs allows for a test that passes the scheduled time.
@run cron run
said 'Sent the daily report'
prints "^$(skein cron history report | grep -c succeeded)\$" count_events report

answer 'puts "#{Order.count} orders"' exit
@run bin/rails console
said "\b$(wc -l <~/ordered) orders"

@run backup run
query 'delete from orders'
refused 404 visit n1 /photo/teapot
@run backup restore
require_each_order_shipped_once
on_every_replica reads_photo

# The backups of both volumes start, and the cache has no volume.
skein backup run shop_redis
prints 'health check has passed' skein backup verify shop_redis
prints 'health check has passed' skein backup verify shop_pg
prints '^shop_pg shop_redis$' eval "skein backup status | grep -o '^shop[^ ]*' | sort | xargs"

# For apps that keep uploads on disk: the image's user can write to a new volume.
prints '^1000$' skein run --rm -v storage:/rails/storage shop-web sh -c 'touch storage/upload && id -u'
