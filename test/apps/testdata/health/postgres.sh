set -e
export PGDATA=/data
/pg/initdb --no-sync -E UTF8 -A trust
echo host all all all md5 >>/data/pg_hba.conf
# A prepared transaction keeps its lock without a session.
/pg/postgres --single -c max_prepared_transactions=1 -c password_encryption=md5 postgres <<SQL
create role shop login password 'right-password';
create role crowded login password 'right-password' connection limit 0;
create table orders (id int); create table locked (id int); grant all on orders, locked to shop;
begin; lock table locked; prepare transaction 'migration';
SQL
exec /pg/postgres -h '*' -k /tmp -c jit=off -c max_prepared_transactions=1 -c max_connections=200
