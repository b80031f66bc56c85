cluster 0
database
image app
echo '  web: {image: app, volumes: ["uploads:/uploads"]}' >>compose.yaml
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
dev down
cluster 0
skein swarm leave --force
skein swarm restore --recovery-key ~/recovery.key s3://backups/shop/
type_in 'skein backup restore --all'
shows "$(pages=("$REPOSITORY/docs/operate/recovery.md") && code text 'postgres@sha256')"
skein backup resume
restored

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
database
yaml load: | sed 's/to: offsite/to: folder\n        schedule: "off"/' >>compose.yaml
skein deploy --yes shop --allow shop_web # This file has only the database.
skein backup run shop_pg
sql 'drop table orders'
@run backup verify shop_pg
said 'has loaded the dump'
@run backup restore shop_pg
restored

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

@skip backup run shop_pg # a major upgrade needs two versions of PostgreSQL, and the tests have one
@skip backup run shop_pg17 # the second half of that upgrade
