cluster 0
database
image app
echo '  web: {image: app, volumes: ["uploads:/uploads"], x-skein: {routes: [shop.example.com:8080]}}' >>compose.yaml
echo 'volumes: {pg: {}, uploads: {x-skein: {backup: {to: offsite, schedule: "off"}}}}' >>compose.yaml
yaml '0 3 ' >>compose.yaml
@run swarm recovery-key
said "^$(age-keygen -y ~/recovery.key)\$"
@run target set
@run skein deploy
sql 'create table orders as select 42 n'
skein exec shop_web -- sh -c 'mkdir /uploads/2026; echo logo >/uploads/2026/logo.png'
@run backup run
prints shop_pg skein backup ls shop_pg
skein backup run shop_uploads

@run backup verify
said verified
@run pg_amcheck
said verified
@run backup status
said 'shop_pg +offsite +0 3 '
# No scheduled backup may save the damage that follows.
skein service update -d --label-add skein.backup.shop_pg.to=offsite --label-add skein.backup.shop_pg.schedule=off shop_db
@run volume history
said 'backup .* offsite +shop_pg .* full'

restored() { await '^42$' sql 'table orders'; }
sql 'delete from orders'
@run backup restore shop_pg
aside=$(skein volume ls -q --filter name=shop_pg.before)
restored
fill shop_pg.before-TIME "$aside"
@run adopt --spare
await '^0$' sql 'select count(*) from orders'
skein backup restore shop_pg
restored
sql 'delete from orders'
refused 'no such backup' skein backup restore --at 2h shop_pg
fill '--at 2h' '--at 1s'
@run --at 2h
restored
sql 'delete from orders'
skein exec shop_web -- rm -r /uploads/2026
@run --stack
restored
await '^logo$' skein exec shop_web -- cat /uploads/2026/logo.png
@run logo.png
prints '^logo$' cat logo.png
@run --as trial
said 'as trial'
prints PG_VERSION skein run --rm -v trial:/trial app ls /trial
sql 'delete from orders; create table newer as select 7 n'
@run service create
@run psql -U postgres --single-transaction
restored
prints '^7$' sql 'table newer'
@run service rm old_db
@run volume rm old_pg
sed '/^  web:/,$d' compose.yaml >staging.yaml
echo 'volumes: {pg: {}}' >>staging.yaml
mkdir unchanged
mv staging.yaml unchanged/compose.yaml
yaml '{to: offsite}}' >unchanged/compose.override.yaml
(cd unchanged && skein deploy staging)
await 'staging_pg +offsite +@daily' skein backup status
skein backup restore --into staging_pg shop_pg
await '^42$' skein exec staging_db -- psql -XAt -U postgres -c 'table orders'
prints 'Keeping volume staging_pg.before' skein stack rm --volumes staging

# The page on recovery has these steps, and test/machines runs them over SSH. Its output of the restore is compared here.
skein backup run --all
lost=$(node_id n1)
dev down
cluster 0
skein swarm leave --force
skein swarm restore --recovery-key ~/recovery.key s3://backups/shop/
type_in 'skein backup restore --all'
shows "$(pages=("$REPOSITORY/docs/operate/recovery.md") && code text 'postgres@sha256')"
skein backup resume
restored
skein node rm --force "$lost" # A new volume would wait for it.

# A directory as the target gives the files that are opened below.
save_to() {
	skein service update -d --label-add "skein.backup.shop_pg.to=$1" "${@:2}" shop_db
	skein backup run shop_pg
}
mkdir /mnt/backup
export RESTIC_PASSWORD=sesame
skein backup target set --recovery-key ~/recovery.key --node "$(skein info -f '{{.Swarm.NodeID}}')" folder /mnt/backup
skein backup target set --recovery-key ~/recovery.key repository restic:/mnt/restic
save_to repository
save_to folder
# shop_file writes the app around the volumes of its standard input.
shop_file() {
	database
	echo '  web: {image: app, volumes: ["uploads:/uploads"], x-skein: {routes: [shop.example.com:8080]}}' >>compose.yaml
	cat >>compose.yaml
	echo '  uploads:' >>compose.yaml
	yaml '0 3 ' >>compose.yaml
}
yaml 'dump: true' | shop_file
skein deploy --yes shop
prints 'shop_pg +offsite +0 3 ' skein backup status
skein service update -d --label-add skein.backup.shop_pg.schedule=off --label-add skein.backup.shop_pg.verify=off shop_db
sql 'create role reader; grant select on orders to reader'
skein backup run shop_pg
sql 'drop table orders'
@run backup verify shop_pg
said 'has loaded the dump'
@run backup restore shop_pg
restored
prints '^t$' sql "select has_table_privilege('reader', 'orders', 'select')"
skein backup restore --as from_dump shop_pg
prints PG_VERSION skein run --rm -v from_dump:/trial app ls /trial
save_to folder

fill volume-shop_pg@NODE-TIME-CLUSTER.tar.zst.age "$(find /mnt/backup -name 'volume-shop_pg@*.tar.zst.age')"
fill dump-shop_pg@NODE-TIME-CLUSTER.zst.age "$(find /mnt/backup -name 'dump-shop_pg@*.zst.age')"
fill REPOSITORY /mnt/restic
@run tar --zstd
prints PG_VERSION ls _data
@run zstd -d
said '^42$'
@run restic
said volume-shop_pg@

fill age1… "$(age-keygen -y ~/recovery.key)"
@run swarm backup
prints shop_db skein swarm restore --check --recovery-key ~/recovery.key /mnt/backup/cluster.backup

restart_manager_and_cut_power n1
restored

# Debian's PostgreSQL stands in for 18 too. Like that image, this one has its files one folder deeper, and refuses the former mount.
{
	echo 'if grep -q " /var/lib/postgresql/data " /proc/mounts; then echo "Error: in 18+, mount /var/lib/postgresql" >&2; exit 1; fi'
	cat ~/start
} >~/start18
tar -c -C "$TOOLS/root" . -C ~ start18 | skein import -c 'ENV PATH=/bin:/pg PGDATA=/var/lib/postgresql/18/docker' \
	-c 'VOLUME /var/lib/postgresql' -c 'STOPSIGNAL INT' -c 'CMD ["sh", "/start18"]' - postgres:18 >/dev/null
site() { status http://shop.example.com; }
await 200 site
sql 'create table last_write as select 18 n'
@run backup run shop_pg
prints 503 site

cp compose.yaml ~/former.yaml
sed -i 's|postgres:17|postgres:18|; s|pg:/var/lib/postgresql/data|pg18:/var/lib/postgresql|; s|^  pg:|  pg18:|' compose.yaml
sed -i 's|image: app,|& deploy: {replicas: 0},|' compose.yaml
while read -r line; do prints . grep -F -- "$line" compose.yaml; done < <(yaml pg18)
refused 'allow shop_pg' skein deploy shop
@run backup run shop_pg18
prints 503 site
restored
prints '^18$' sql 'table last_write'
prints '^/var/lib/postgresql/18/docker$' sql 'show data_directory'
prints '^1$' sql "select count(*) from pg_stats where tablename = 'last_write'"

sed -i 's|replicas: 0|replicas: 1|' compose.yaml
@run skein deploy shop
prints 503 site
@run maintenance=off
await 200 site

cp ~/former.yaml compose.yaml
skein deploy shop --allow shop_pg18
await '^/var/lib/postgresql/data$' sql 'show data_directory'
restored
