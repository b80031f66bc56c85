cluster 0
image app 'trap "echo reloaded \$(cat /run/secrets/db-password)" HUP; echo ready; while :; do sleep 1d & wait; done'
echo first >first.txt
echo second >second.txt
@run service create
await ready skein service logs web
prints first skein exec web -- cat /run/secrets/db-password
@run secret update
await 'reloaded second' skein service logs web
@run secret history
said '^2 .*web'
@run secret rollback
await 'reloaded first' skein service logs web
