shop_sql() { skein exec shop_db -- psql -U postgres -d shop -Atc "$1"; }
count_reports() { shop_sql "select count(*) from shop_report where kind = '$1'"; }
require_orders_confirmed_once() { await '^1$' shop_sql "select string_agg(distinct confirmations::text, ',') from shop_order"; }

# browse NODE PATH [CURL-ARGUMENT...] is a visit by a browser that keeps its cookies.
browse() { visit "$@" --cookie ~/"cookies.$1" --cookie-jar ~/"cookies.$1"; }

# submit NODE PATH PAGE [CURL-ARGUMENT...] sends the form of PAGE, with its CSRF token.
submit() {
	[[ $3 =~ csrfmiddlewaretoken\"\ value=\"([^\"]+) ]] &&
		browse "$1" "$2" -H 'Origin: https://shop.example.com' -d "csrfmiddlewaretoken=${BASH_REMATCH[1]}" "${@:4}"
}

load_stylesheet() { [[ $2 =~ /static/shop\.[0-9a-f]{12}\.css ]] && visit "$1" "${BASH_REMATCH[0]}"; }

customer() {
	local page
	page=$(browse "$1" /) && load_stylesheet "$1" "$page" && submit "$1" /order "$page"
}

# require_from_every_replica TEXT COMMAND... repeats COMMAND until three replicas have responded, each with TEXT.
require_from_every_replica() {
	: >~/responses
	await '^3$' count_responders "${@:2}"
	prints "^$1\$" eval 'cut -d" " -f2- ~/responses | sort -u'
}

count_responders() {
	"$@" >>~/responses || echo "any failed" >>~/responses
	cut -d' ' -f1 ~/responses | sort -u | wc -l
}

# A prompt for a password discards what was typed ahead, so each line of "answer" waits for its entry in $prompts.
script() { type_at_prompts | command script "$@"; }
type_at_prompts() {
	local prompt line
	for prompt in "${prompts[@]}"; do
		read -r line
		await "$prompt" cat ~/said
		echo "$line"
	done
}

cluster 2
standin python python:3.13-slim
standin redis redis:8
postgres_image
turn_on_https
add_backup_target
start_s3

# The project is what Django's generator makes, with the test's own app in it.
skein run --rm --network none python:3.13-slim sh -ec 'cd /srv && django-admin startproject shop . && tar -c .' | tar -x
project django
mv version-2 ~
cat >>shop/settings.py <<-'END'
	from celery.schedules import crontab

	INSTALLED_APPS.append("shop")
	CELERY_BEAT_SCHEDULE = {"every minute": {"task": "shop.tasks.write_report", "schedule": crontab()}}
END
cat >>shop/urls.py <<-'END'
	from . import views

	urlpatterns += views.urlpatterns
END

# What the page has the user paste.
printf '%s\n' .env compose.yaml >.dockerignore
code python 'def behind_proxy' >shop/middleware.py
for setting in DATABASES ALLOWED_HOSTS SECURE_PROXY_SSL_HEADER STATIC_ROOT S3Storage CELERY_BROKER_URL; do
	code python $setting >>shop/settings.py
done
code dockerfile collectstatic >>Dockerfile
echo 'USER nobody' >>Dockerfile

@run S3_ENDPOINT
said 'warning: stack shop is not deployed'
@run skein deploy
refused '^$' grep ^warning: ~/said
prints '^3$' eval 'node_of shop_web | sort -u | wc -l'
for node in n1 n2 n3; do await ordered customer $node; done
prints 308 status http://shop.example.com

# Consoles.
prompts=('>>> ' '>>> ')
answer 'from shop.models import Order; print(Order.objects.count(), "orders")' 'exit()'
@run manage.py shell
said '3 orders'
prompts=(Username Email Password: again)
answer admin admin@example.com open-sesame-42 open-sesame-42
@run createsuperuser
said 'Superuser created'

# Every replica knows the login, and sees the client's true address and scheme.
submit n1 /admin/login/ "$(browse n1 /admin/login/)" -d username=admin -d password=open-sesame-42
require_from_every_replica "${NODE_ADDRESS%.*}.254 https admin" browse n1 /client -H 'X-Real-Ip: 192.0.2.1' -H 'X-Forwarded-Proto: http'
refused 403 browse n1 /order -d csrfmiddlewaretoken=wrong

# An upload is in the bucket, every replica can read it, and its signed link works.
echo photo | visit n2 /upload -F 'file=@-;filename=photo.txt'
prints '^photo$' bucket cat photo.txt
require_from_every_replica photo visit n3 /uploads/photo.txt
prints '^photo$' curl -fsSL https://shop.example.com/links/photo.txt

# From 8 MiB on, boto3 uploads in parts.
head -c 20M /dev/urandom >~/film
visit n1 /upload -F "file=@$HOME/film"
bucket cat film | cmp - ~/film

# SeaweedFS accepts the checksums that other stores refuse, so ask the client.
prints '^when_required$' skein exec shop_web -- python manage.py shell -c \
	'from django.core.files.storage import default_storage; print(default_storage.connection.meta.client.meta.config.request_checksum_calculation)'

start_traffic customer
@run skein scale
prints 5/5 replicas shop_web
skein scale shop_web=3 >/dev/null
require_no_failed_visit scaling

# The second version has a new column, a new job and a new stylesheet. It also turns on the redirect that the page calls optional.
cp -r ~/version-2/. .
echo 'SECURE_SSL_REDIRECT = True' >>shop/settings.py
visit n1 /long-job
await '^1$' count_reports 'long job began'
start_traffic customer
@run Thank customers
require_no_failed_visit 'a deploy with a migration'
prints navy customer n1
prints '^3$' eval 'node_of shop_web | sort -u | wc -l'

await '^1$' count_reports 'long job ended'
prints '^1$' count_reports 'long job began'
require_orders_confirmed_once
await '^t$' shop_sql 'select bool_and(thanked) from shop_order'

# The bad version passes its health check.
sed -i s/shop.css/missing.css/ shop/templates/front.html
start_traffic customer
@run exit code
said 'shop.3 rolled back' 'exit code 2'
stop_traffic 'a bad deploy'
start_traffic customer
await '^3$' eval 'sort -u ~/traffic.good | wc -l'
require_no_failed_visit 'the time after the rollback'

# Beat has been replaced three times, and has sent its job at most once a minute.
await '^t$' shop_sql "select count(*) >= 2 from shop_report where kind = 'scheduled'"
prints '^t$' shop_sql "select count(*) = count(distinct date_trunc('minute', written)) from shop_report where kind = 'scheduled'"
prints celerybeat-schedule skein exec shop_beat -- ls /var/tmp

# A job that waits in the queue survives a restart of Redis.
require_orders_confirmed_once
skein scale shop_worker=0 >/dev/null
prints ordered customer n1
skein restart shop_redis
prints '^1$' shop_sql 'select count(*) from shop_order where confirmations = 0'
skein scale shop_worker=2 >/dev/null
require_orders_confirmed_once

# No scheduled backup may save the damage that follows.
skein service update -d --label-add skein.backup.shop_pg.to=offsite --label-add skein.backup.shop_pg.schedule=off shop_db
orders=$(shop_sql 'select count(*) from shop_order')
@run backup run
shop_sql 'delete from shop_order'
@run backup restore
prints "^$orders\$" shop_sql 'select count(*) from shop_order'
for node in n1 n2 n3; do prints ordered customer $node; done
require_orders_confirmed_once

prints '^shop_pg shop_redis$' eval "skein backup status | grep -E '^shop[^ ]* +offsite' | cut -d' ' -f1 | sort | xargs"
await 'shop is healthy' skein status shop
