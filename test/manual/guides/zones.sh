cluster 5
for n in 1 2 3 4 5 6; do fill " n$n" " $CLUSTER-n$n"; done
image shop
postgres_image
export DB_PASSWORD=secret
zones_of_web() { node_of shop_web | sed 's/.*n[12]$/a/; s/.*n[3-6]$/b/' | sort | xargs; }
@run db=yes

# The database begins in the zone that will be lost, and has its row before the first snapshot.
skein node update --availability pause "$CLUSTER-n2"
yaml preferences >compose.yaml
sed '/x-skein:/,$d' compose.yaml >first.yaml
skein deploy -f - shop <first.yaml
skein node update --availability active "$CLUSTER-n2"
await '^ok$' sql "select 'ok'"
sql 'create table orders as select 42'
@run skein deploy
await "shop_pg .*n2 .* standby" skein volume ls --cluster
@run volume ls
prints '^a b$' zones_of_web

skein cluster set node.down-grace=0s
killers=()
for n in 3 4 5 6; do
	dev kill "n$n" &
	killers+=($!)
done
wait "${killers[@]}"
await '4 of 6 nodes' skein status
@run skein status
await n2 node_of shop_db
await '^42$' sql 'table orders'
prints '^a b$' zones_of_web

@run down-share=100
await '^a a$' zones_of_web
@run cluster unset

skein cluster set node.down-grace=1h
for n in 3 4 5 6; do dev start "n$n"; done
await 'rebalance --apply' skein status shop
await "shop_pg .*n3 .* standby" skein volume ls --cluster
@run status shop
@run rebalance --apply
await '^a b$' zones_of_web
