cluster 2
example_app
skein deploy
curl -fsS -H Host:shop.test -d item=wool "http://$NODE_ADDRESS/orders"

@run skein status
@run service ps
@run stack config

@run skein logs
prints '^3$' eval 'skein logs -n 1 web 2>&1 | wc -l'
prints 'shop_db' skein logs --since 10m
@run skein grep

answer 'echo "in-$PWD"' exit
@run web sh
said in-/app
answer '\pset pager off' 'SELECT 6 * 7;' '\q'
@run -it db psql
said 42
@run SELECT

@run migrate.py
answer 'import os; print(os.environ["DATABASE_URL"][-11:])' 'exit()'
@run run -it
said db/postgres

@run pg_dump
@run pg_restore
prints '^wool$' skein exec db psql -U postgres -d copy -Atc 'SELECT item FROM orders'

fill 15432:5432 '15432:5432 & forwarder=$!'
fill 'skein port-forward' 'command skein port-forward' # so that $! is the program, and not a shell around it
@run port-forward
# Asked for TLS, a PostgreSQL server without it answers "N".
await '^N$' eval 'exec 4<>/dev/tcp/127.0.0.1/15432 && printf "\0\0\0\10\4\322\26\57" >&4 && head -c 1 <&4'
kill "$forwarder"

@run skein cp
cmp app.py deployed-app.py

skein exec --all web touch /tmp/written
@run skein restart
refused 'No such file' skein exec web ls /tmp/written
prints 3/3 replicas shop_web
