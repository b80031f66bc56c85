# The tests' own driver stands in for Hetzner's.
cluster 0
postgres_image
mkdir root pool
programs=$(command -v mkfs.xfs xfs_growfs mkfs.ext4)
cp -L --parents $programs /etc/mke2fs.conf $(ldd $programs | grep -o '/[^ :]* (' | tr -d '(' | sort -u) root
tar -c -C root . -C "$TOOLS" loopdisk | skein import -c 'ENV PATH=/usr/sbin:/sbin' - loopdisk
skein service create -d --name driver --mode global --container-label skein.csi.driver=hetzner --container-label skein.run=--privileged \
	-e NODE=n1 --mount "type=bind,src=$PWD/pool,dst=/pool" loopdisk /loopdisk
await 1/1 replicas driver

@skip csi.yaml # needs Hetzner's image and cloud

export DB_PASSWORD=sesame
yaml x-cluster-spec >compose.yaml
@run skein deploy shop
await SELECT sql 'create table orders as select 42'
@run volume ls
size() { skein exec shop_db -- df -h /var/lib/postgresql/data; }
prints ' (9|10)\..G .*G ' size
@run volume grow
await ' (19|20)\..G .*G ' size
prints '^42$' sql 'table orders'
await '^shop_pg .*20GiB +attached' skein volume ls --cluster

# The same with Docker's commands.
docker volume create --driver hetzner --type mount --required-bytes 10G pg
docker service create --quiet --name db -e POSTGRES_PASSWORD="$DB_PASSWORD" --mount type=cluster,src=pg,dst=/var/lib/postgresql/data postgres:17
await '^1$' sql 'select 1' db
prints '^pg .*10GiB +attached' skein volume ls --cluster
