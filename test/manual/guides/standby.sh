cluster 2
database
echo '    deploy: {placement: {constraints: [node.role==worker]}}' >>compose.yaml
yaml standby: >>compose.yaml
@run skein deploy
sql 'create table orders as select 42'
await 'shop_pg .* standby' skein volume ls --cluster
@run volume ls
said 'shop_pg .* standby'

first=$(node_of shop_db)
second=$(skein node ls -f role=worker --format '{{.Hostname}}' | grep -vx "$first")
runs_on() {
	await "$1" node_of shop_db
	await '^42$' sql 'table orders'
}
@run volume failover
runs_on "$second"
fill worker2 "$first"

# A restore replaces the data, so its standby copy becomes a spare.
await 'shop_pg .* standby' skein volume ls --cluster
skein volume backup shop_pg pg.tar.zst
skein volume restore --replace shop_pg pg.tar.zst
await 'shop_pg\.standby-' skein volume ls --cluster -q
spare=$(skein volume ls --cluster -q | grep 'shop_pg\.standby-')
runs_on "$second"
sql 'delete from orders'
fill shop_pg.standby-20300101-120000 "$spare"
@run --replace
runs_on "$second"
@run volume rm
said "$spare"

@run mv --live
runs_on "$first"
fill worker1 "$first"
@run --move-volumes
runs_on "$second"
