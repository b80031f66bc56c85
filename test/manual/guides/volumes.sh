cluster 1
postgres_image
image busybox
mkdir /mnt/backup /srv/media
skein swarm recovery-key recovery.key
skein backup target set --recovery-key recovery.key offsite s3://backups/shop/
yaml pg_isready | sed 's/to: offsite/&, schedule: "off"/' >compose.yaml # no backup at a random moment
skein node update --availability pause "$CLUSTER-n2" # the data begins on the manager
DB_PASSWORD=old skein deploy shop
skein node update --availability active "$CLUSTER-n2"
sql 'create table orders as select 42'
fill worker2 "$CLUSTER-n2"
fill NODE "$CLUSTER-n2"
runs_on() {
	await "$1" node_of shop_db
	await '^42$' sql 'table orders'
}

@run volume ls
said 'shop_pg .*n1 .*ready'
@run volume inspect
said shop_db
@run pg_dumpall
prints '^42$' cat shop.sql
cp /mnt/backup/pg.tar.zst .

remove() {
	skein service scale -d shop_db=0
	await shop_pg skein volume rm --node "$CLUSTER-n1" shop_pg
}
remove
@run restore shop_pg pg.tar.zst
skein service scale -d shop_db=1
runs_on n1
sql 'delete from orders'
@run --replace
runs_on n1
prints shop_pg.before- skein volume ls --cluster
@run trial
prints 'trial .*n2' skein volume ls --cluster

remove
skein volume restore --node "$CLUSTER-n1" pg pg.tar.zst # as Docker would have it
local_ssh MANAGER
@run ssh MANAGER
skein service scale -d shop_db=1
runs_on n1

sed -i 's/stop_grace_period: .*/stop_grace_period: 10s\n    stop_signal: HUP/' compose.yaml # slow to stop, for the move below
@run DB_PASSWORD=NEW
prints '^42$' skein exec shop_db -- sh -c 'PGPASSWORD=$POSTGRES_PASSWORD psql -h db -U postgres -Atc "table orders"'
refused 'authentication failed' skein exec shop_db -- env PGPASSWORD=old psql -h db -U postgres

@run shop_db=1
runs_on n2

skein backup run shop_pg
dev kill n2
await 'shop_pg .*away' skein volume ls --cluster
@run node rm
runs_on n1

# Nothing is mounted before a container runs. test/vm has servers for NFS and CIFS.
@run type=nfs
prints :/export/media docker volume inspect media
docker volume rm media
@run type=cifs
prints //nas.example.com/media docker volume inspect media
docker volume rm media
@run type=tmpfs
touch /srv/media/film
prints film docker run --rm -v media:/media busybox ls /media
prints 'tmpfs +100.0M' docker run --rm -v scratch:/scratch busybox df -h /scratch
