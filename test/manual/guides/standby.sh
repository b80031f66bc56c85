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
@run mv --live
runs_on "$first"
fill worker1 "$first"
@run --move-volumes
runs_on "$second"
