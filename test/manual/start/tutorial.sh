fill /usr/share/doc/skein "$REPOSITORY/docs"
fill 'skein dev' "skein dev --name $CLUSTER" # the default name may be a cluster of whoever runs the tests
fill c1-n1 "$CLUSTER-n1"
shop() { curl -fsS -m 20 -H Host:shop.test "http://$NODE_ADDRESS$1"; }
running() { skein service ps --filter desired-state=running --format '{{.Node}} {{.CurrentState}}' "$1" | grep Running; }
readonly both_orders='^\[\{"id":2,"item":"needles"\},\{"id":1,"item":"wool"\}\]$'
export XDG_RUNTIME_DIR=/run/user/0 # A login by SSH sets it, and the nodes have no such directory.
@run .env

# A node stands in for this machine's own daemon, and has the images that the page gets from Docker Hub.
cluster 0
postgres_image
"$REPOSITORY/test/manual/start/python-image" ~/python.tar
skein import -c 'ENV PATH=/usr/bin:/bin' ~/python.tar python:3.13-slim
@skip skein pull # TestMachines with -long pulls from a registry in the place of Docker Hub
@run skein save
dev down

@run cp practice.yaml
skein cluster set node.down-grace=1h # a busy machine can silence a node
await '^3$' eval "skein node ls | grep -c Ready"
@run skein node ls
@run skein deploy
! grep 'shop-web.*registry was not asked' ~/said || fail "the deploy warns about its own image"
prints 3/3 replicas shop_web
@run item=needles
@run /orders
said "$both_orders"

good_tasks=$(skein service ps -q --filter desired-state=running shop_web | sort)
while [ ! -e ~/stop ]; do
	status -H Host:shop.test "http://$NODE_ADDRESS/orders" || true
	echo
	sleep 0.2
done >~/answers &
@run exit code
said '^exit code 2$' KeyError
touch ~/stop
wait $!
[ "$(sort -u ~/answers)" = 200 ] || fail "requests failed during the bad deploy: $(sort ~/answers | uniq -c)"
[ "$(skein service ps -q --filter desired-state=running shop_web | sort)" = "$good_tasks" ] || fail "the bad deploy has replaced good tasks"
@run /orders
said "$both_orders"

@run target set
@run skein deploy
@run backup run

skein cluster set node.down-grace=0s
@run dev kill
await 'shop_pg .*away' skein volume ls --cluster
await '^3$' eval 'running shop_web | grep -vc "$DB_NODE"'
refused 503 shop /orders
await 'shop_web +healthy +3/3' eval 'skein status shop || true'
fill 'skein status shop' 'skein status shop || true' # it exits with 1 while the app is down
@run skein status shop

@run backup restore
await "$both_orders" shop /orders
@run /orders
said "$both_orders"
prints '^1$' eval 'running shop_db | grep -vc "$DB_NODE"'
@run node rm
await 'shop +healthy' skein status
@run skein status

@run rm -r
refused 'no development cluster' dev env
