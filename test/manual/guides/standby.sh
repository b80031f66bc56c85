cluster 2
database
echo '    deploy: {placement: {constraints: [node.role==worker]}}' >>compose.yaml
fill ' n2' " $CLUSTER-n2"
fill ' n3' " $CLUSTER-n3"
runs_on() {
	await "$1" node_of shop_db
	await '^42$' sql 'table orders'
}
has_standby_on() { await "shop_pg .*$1 .* standby" skein volume ls --cluster; }

# The database begins on n2, and has its row before the first snapshot.
skein node update --availability pause "$CLUSTER-n3"
printf 'volumes:\n  pg:\n' | cat compose.yaml - >first.yaml
skein deploy -f - shop <first.yaml
skein node update --availability active "$CLUSTER-n3"
sql 'create table orders as select 42'
yaml standby: >>compose.yaml
@run skein deploy
has_standby_on n3
@run volume ls

skein cluster set node.down-grace=0s
dev kill n2
runs_on n3
await 1/1 replicas shop_db
skein cluster set node.down-grace=1h
@run service ps
@run volume ls
dev start n2
await 'shop_pg .*n2 .* spare' skein volume ls --cluster
await ready skein node inspect -f '{{.Status.State}}' "$CLUSTER-n2"
sql 'create table after_failover ()'
@run service rm rescue
prints 'CREATE TABLE public.orders' cat spare.sql
refused '^$' grep after_failover spare.sql
await rescue_pg skein volume rm --node "$(skein volume ls --cluster --filter name=rescue_pg --format '{{.Hostname}}')" rescue_pg
@run volume rm --force

has_standby_on n2
@run volume failover
runs_on n2

# A restore replaces the data, so its standby copy becomes a spare.
has_standby_on n3
skein volume backup shop_pg pg.tar.zst
skein volume restore --replace shop_pg pg.tar.zst
await 'shop_pg\.standby-' skein volume ls --cluster -q
spare=$(skein volume ls --cluster -q | grep 'shop_pg\.standby-')
runs_on n2
sql 'delete from orders'
fill shop_pg.standby-20300101-120000 "$spare"
@run --replace
runs_on n2
@run volume rm --node
said "$spare"

@run --move-volumes
runs_on n3
