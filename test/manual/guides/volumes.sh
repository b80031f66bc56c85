cluster 1
postgres_image
image busybox
mkdir /srv/media
skein swarm recovery-key recovery.key
skein backup target set --recovery-key recovery.key offsite s3://backups/shop/
yaml pg_isready >compose.yaml
echo '    x-skein: {backup: {to: offsite, schedule: "off"}}' >>compose.yaml # no backup at a random moment
export DB_PASSWORD=old
skein node update --availability pause "$CLUSTER-n2" # the data begins on the manager
@run skein deploy shop
skein node update --availability active "$CLUSTER-n2"
sql 'create table orders as select 42'
fill ' n2' " $CLUSTER-n2"
runs_on() {
	await "$1" node_of shop_db
	await '^42$' sql 'table orders'
}

@run volume ls
said 'shop_pg .*n1 .*ready'
prints shop_db skein volume inspect --cluster shop_pg
@run --pause
@run pg_dumpall
prints '^42$' cat shop.sql

# The forms of "volume restore" that the page only describes.
remove() {
	skein service scale -d shop_db=0
	await shop_pg skein volume rm --node "$CLUSTER-n1" shop_pg
}
remove
skein volume restore shop_pg pg.tar.zst
skein service scale -d shop_db=1
runs_on n1
sql 'delete from orders'
skein volume restore --replace shop_pg pg.tar.zst
runs_on n1
prints shop_pg.before- skein volume ls --cluster
skein volume restore --node "$CLUSTER-n2" trial pg.tar.zst
prints 'trial .*n2' skein volume ls --cluster
skein volume rm --node "$CLUSTER-n2" trial
skein volume rm --node "$CLUSTER-n1" "$(skein volume ls -q --filter name=shop_pg.before)"

remove
skein volume restore --node "$CLUSTER-n1" pg pg.tar.zst # as Docker would have it
local_ssh MANAGER
@run ssh MANAGER
skein service scale -d shop_db=1
runs_on n1
skein volume rm --node "$CLUSTER-n1" pg

@run mv --live
runs_on n2
skein volume mv --live shop_pg "$CLUSTER-n1"
runs_on n1

sed -i 's/stop_grace_period: .*/stop_grace_period: 10s\n    stop_signal: HUP/' compose.yaml # slow to stop, for the move below
@run ALTER USER
@run DB_PASSWORD=NEW
skein deploy shop # from a shell that still has the old password
prints '^42$' skein exec shop_db -- sh -c 'PGPASSWORD=$POSTGRES_PASSWORD psql -h db -U postgres -Atc "table orders"'
refused 'authentication failed' skein exec shop_db -- env PGPASSWORD=old psql -h db -U postgres

@run volume mv shop_pg
@run scale shop_db=1
runs_on n2

skein backup run shop_pg
dev kill n2
await 'shop_pg .*away' skein volume ls --cluster
@run volume ls
fill 'skein why shop_db' 'skein why shop_db || [ $? = 1 ]'
@run skein why
said 'PROBLEM .* is down' 'skein backup restore shop_pg'

# The page on recovery has the cure, for machines with SSH. Its output of the restore is compared here.
type_in 'skein backup restore shop_pg'
shows "$(pages=("$REPOSITORY/docs/operate/recovery.md") && code text 'is away')"
skein node rm --force "$CLUSTER-n2"
runs_on n1

@run stack rm
refused 'no node of the cluster has' skein volume inspect --cluster shop_pg

# Nothing is mounted before a container runs. test/vm has servers for NFS and CIFS.
@run type=nfs
prints :/export/media docker volume inspect media
docker volume rm media
@run type=cifs
prints //nas.example.com/media docker volume inspect media
docker volume rm media
@run type=tmpfs
touch /srv/media/film
docker volume create -o type=none -o o=bind -o device=/srv/media media
prints film docker run --rm -v media:/media busybox ls /media
prints 'tmpfs +100.0M' docker run --rm -v scratch:/scratch busybox df -h /scratch

# A project folder, which then becomes a named volume.
mkdir /srv/shop
cd /srv/shop
image shop-web
yaml ./uploads: >compose.yaml
@run skein deploy shop
skein exec shop_web -- sh -c 'echo logo >/app/uploads/logo.png'
@run --filter stack=shop

fill ' n1' " $CLUSTER-n1"
@run shop_uploads uploads.tar.zst
yaml '"uploads:' >compose.yaml
@run skein deploy shop
@run scale shop_web=1
prints '^logo$' cat uploads/logo.png
rm uploads/logo.png # so that only the volume has it
prints '^logo$' skein exec shop_web -- cat /app/uploads/logo.png

# An anonymous volume gets a name. It keeps its file, and the container's own file is lost with the task.
mkdir /srv/notes
cd /srv/notes
image notes
echo 'services: {app: {image: notes, volumes: ["/data"]}}' >compose.yaml
skein deploy notes
skein exec notes_app -- sh -c 'echo milk | tee /data/list /outside'
@run --filter stack=notes

yaml data:/data >compose.yaml
@run skein deploy notes
prints '^milk$' skein exec notes_app -- cat /data/list
refused 'No such file' skein exec notes_app -- cat /outside
