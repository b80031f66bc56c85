cluster 2
skein node promote "$CLUSTER-n2" "$CLUSTER-n3"
skein cluster set node.down-grace=0s
for name in etcd patroni redis; do
	skein import -c 'ENV PATH=/usr/bin:/bin' "$REPLICATED_IMAGES/$name.tar" "my-$name"
done
export DB_PASSWORD=secret
yaml my-patroni >compose.yaml
yaml synchronous_mode >patroni.yaml
yaml my-redis >cache.yaml

count_nodes() { node_of "$1" | sort -u | grep -c .; }
whole() {
	for service; do
		await '^3/3' replicas "$service"
		await '^3$' count_nodes "$service"
	done
}
power_cut() {
	for n in n1 n2 n3; do dev kill $n; done
	for n in n1 n2 n3; do dev start $n & done
	wait
}

@run skein deploy db
whole db_etcd db_pg
@run service ps
await 'Sync Standby' skein exec db_pg -- patronictl -c /patroni.yaml list
@run patronictl

# A client on each node inserts rows, and notes outside the cluster those that were acknowledged.
url=$(grep -o 'postgresql://[^`]*' "$PAGE")
psql=/usr/lib/postgresql/15/bin/psql
query() { skein exec db_pg -- env PGPASSWORD=secret "$psql" "$url" -Atc "$1"; }
await 'CREATE TABLE' query 'create table if not exists orders (id text primary key)'
mkdir ~/client
touch ~/client/acknowledged
cat >~/client/write <<-END
	while sleep 0.5; do
		read -r id </proc/sys/kernel/random/uuid
		timeout -s KILL 10 $psql '$url' -qc "insert into orders values ('\$id')" && echo "\$id" >>/client/acknowledged
	done
END
skein service create --quiet --name client --mode global --network db_default --env PGPASSWORD=secret --stop-signal KILL --init \
	--mount "type=bind,source=$HOME/client,target=/client" my-patroni sh /client/write

# survived EVENT wants all members back, new rows acknowledged, and each row that ever was in the table.
survived() {
	whole db_etcd db_pg
	await . tail -n "+$(($(wc -l <~/client/acknowledged) + 5))" ~/client/acknowledged
	sort ~/client/acknowledged >~/wanted
	await . query 'table orders'
	lost=$(sort <<<"$got" | comm -23 ~/wanted -)
	[ -z "$lost" ] || fail "rows lost in $1: $lost"
	echo "[${SECONDS}s] after $1, the table has all $(wc -l <~/wanted) acknowledged rows"
}
survived 'the start'

tasks() { skein stack ps -q --filter desired-state=running db | sort; }
tasks >~/before
@run LOG_LEVEL
survived 'a deploy'
[ -z "$(tasks | comm -12 ~/before -)" ] || fail 'the deploy has not replaced every member'

# This ssh runs the relay with an sh that plays the machines, and runs none of the scripts that it is sent. test/machines has real reboots.
mkdir ~/bin ~/machine
cat >~/bin/ssh <<-'END'
	#!/bin/bash -e
	while [[ $1 != n[123] ]]; do shift; done
	[[ ${2-} == 'sh -c '* ]]
	export node=$1 PATH=~/machine:$PATH
	eval "exec /bin/$2"
END
cat >~/machine/sh <<-'END'
	#!/bin/bash -e
	PATH=${PATH#*:}
	case ${*: -1} in
	facts) echo "boot=$(wc -l <~/boots)" ;;
	identity) echo running=yes ;;
	reboot)
		skein dev --name "$CLUSTER" kill "$node"
		skein dev --name "$CLUSTER" start "$node"
		echo "$node" >>~/boots
		;;
	*)
		eval "$(skein dev --name "$CLUSTER" env "$node")"
		exec skein system dial-stdio
		;;
	esac
END
chmod +x ~/bin/ssh ~/machine/sh
PATH=~/bin:$PATH
touch ~/boots
for n in n1 n2 n3; do skein node update --label-add "machine.ssh=$n" "$CLUSTER-$n"; done
@run machine reboot
prints '^3$' grep -c . ~/boots
survived 'a reboot of each node'

power_cut
survived 'a power cut of all nodes'

# n3 may have the primary, and Patroni promotes only a synchronous standby.
await 'Sync Standby' skein exec db_pg -- patronictl -c /patroni.yaml list
skein node update --availability drain --wait "$CLUSTER-n3"
refused 'set etcd is missing' skein machine reboot --yes "$CLUSTER-n2"
fill ' n2' " $CLUSTER-n2"
@run availability drain
said 'the drain will wait'
fill 'skein why db_etcd' 'skein why db_etcd || [ $? = 1 ]'
@run skein why
await 'INSERT' query "insert into orders values (random())"
prints '^2/3' replicas db_etcd
@run --force
await '^1/3' replicas db_etcd
for n in n2 n3; do skein node update --availability active "$CLUSTER-$n"; done
survived 'a forced drain'
skein service rm client
skein stack rm db

@run cache.yaml
whole cache_redis cache_sentinel
@run get-master-addr
on_primary() {
	skein exec cache_sentinel -- sh -c 'printf "$0\n" | redis-cli -h "$(redis-cli -p 26379 sentinel get-master-addr-by-name main | head -n 1)"' "$1"
}
# Both replicas acknowledge a write, so there is exactly one primary.
replicates() {
	await '^2$' on_primary 'set probe x\nwait 2 2000'
	await '^42$' on_primary 'get answer'
}
await '^OK$' on_primary 'set answer 42'
replicates

primary=$(skein service ps --filter desired-state=running --format '{{.Name}} {{.Node}}' cache_redis | sed -n "s/^cache_redis.1 $CLUSTER-//p")
[ "$primary" != n1 ] || on n2
dev kill "$primary"
await '^OK$' on_primary 'set probe x'
dev start "$primary"
replicates
skein service update --quiet --force cache_redis
replicates
power_cut
replicates
whole cache_redis cache_sentinel
