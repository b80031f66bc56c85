# testdata/deploy-output.md has the golden transcripts of deploys: unlike other pages, it must show every line that does not depend on timing.
export BUILDKIT_PROGRESS=quiet
readonly progress='^  [a-z_]+  [0-9]+/[0-9]+ |^The new version is running' log_lines='^  \| |^\.\.\.$'
count_steady_lines() { grep -Evc "$progress|$log_lines|^$"; }
shows() {
	if ! last_output | "$TEST_PROGRAM" compare-output "$1"; then
		untrue_outputs=$((untrue_outputs + 1))
	elif [ "$(last_output | count_steady_lines)" != "$(count_steady_lines <<<"$1")" ]; then
		echo "FAILED: the command has printed lines that the page does not show"
		untrue_outputs=$((untrue_outputs + 1))
	fi
}

# at_most LINES does not count warnings, nor the counts of tasks that only a slow deploy prints.
at_most() { [ "$(grep -Evc '^warning: |^  [a-z_]+  [0-9]+/[0-9]+ ' ~/said)" -le "$1" ] || fail "the deploy has printed more than $1 lines"; }

# is_routine counts every line but those of the build.
is_routine() {
	[ "$(grep -vc '^Building ' ~/said)" -le 6 ] || fail "a routine deploy has printed more than 6 lines"
	! grep -Ei 'warning|note:' ~/said || fail "a routine deploy has warned"
}

publish() {
	skein tag "$1" "registry.example.com/$1"
	skein push -q "registry.example.com/$1"
} >/dev/null
program() {
	image "$@"
	publish "$1"
}

# Another cluster fills the registry, since a deploy warns of an image that its own cluster has imported.
cluster 0
program hello:1
program hello:2
for name in prometheus:3.1 alertmanager:0.28 grafana:11.5 node-exporter:1.8 cadvisor:0.51 pushgateway:1.11; do program $name; done
program caddy:2.9 'for port in 3000 9090 9091 9093; do httpd -p $port -h /www; done; exec httpd -f -p 8080 -h /www'
program alertmanager:0.29 'echo "config.yml: unknown field match_re"; exit 1'
postgres_image
publish postgres:17
dev down

cluster 1
yaml 'name: hello' >compose.yaml
@run skein deploy
prints 3/3 replicas hello_web
@run skein scale
prints 5/5 replicas hello_web
@run skein deploy
await 5/5 replicas hello_web
skein stack rm hello >/dev/null

"$REPOSITORY/test/manual/start/python-image" ~/python.tar
skein import -c 'ENV PATH=/usr/bin:/bin' ~/python.tar python:3.13-slim

cp -r "$REPOSITORY/docs/example" ~/shop
cd ~/shop
sed -i 's|image: postgres|image: registry.example.com/postgres|' compose.yaml
echo DB_PASSWORD=5c1d7e0b92af4863 >.env
# Each service is held on one node, so that a run names the same nodes and volumes as any other.
on_node() { echo "  $2: {deploy: {placement: {constraints: [node.role == $1]}}}"; }
{
	echo services:
	on_node manager web
	on_node manager migrate
	on_node worker db
} >compose.override.yaml
@run skein deploy shop
at_most 30
@run skein deploy shop
is_routine
prints 2/2 replicas shop_web
echo '# new code' >>app.py
skein deploy shop 2>&1 | tee ~/said
said 'shop_migrate: runs with the same change' succeeded
is_routine
@run skein deploy shop
said '^exit code 2$'
sed -i /PAYMENT_KEY/d app.py

mkdir /srv/monitor
cd /srv/monitor
yaml x-common >compose.yaml
{
	echo services:
	for service in alertmanager nodeexporter cadvisor pushgateway caddy; do on_node manager $service; done
} >compose.override.yaml
mkdir prometheus alertmanager grafana caddy
echo 'global: {scrape_interval: 15s}' >prometheus/prometheus.yml
echo '# settings' | tee prometheus/alert.rules alertmanager/config.yml caddy/Caddyfile grafana/{hosts,containers,services,nginx}.json >/dev/null
git init -q
git add .
@run skein deploy monitor
at_most 30
@run skein deploy monitor
is_routine
prints 30s skein exec monitor_prometheus -- cat /etc/prometheus/prometheus.yml
@run skein deploy monitor
said '^exit code 2$'
sed -i 's/alertmanager:0.29/alertmanager:0.28/' compose.yaml
prints 'container_name: ignored' skein plan --verbose
refused 'container_name: ignored' skein plan --strict

skein cluster set node.down-grace=0s
dev kill n2
await 'shop_pg .*away' skein volume ls --cluster
await down skein node inspect -f '{{.Status.State}}' "$CLUSTER-n2"
@run skein plan monitor
cd ~/shop
@run skein plan shop
