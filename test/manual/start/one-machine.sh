fill 'skein dev' "skein dev --name $CLUSTER" # the default name may be a cluster of whoever runs the tests
fill 'command -v' 'type -P'                 # here skein is also a function
@run skein node ls
said Leader n2 n3
@run skein build -t shop:1
@run curl
said v1
@run service ps shop
said 'shop\.6'
await 6/6 replicas shop
@run service logs
said 'v1 listening'
@run curl
said v2
@run service rollback
await v1 curl -sm 5 "http://$NODE_ADDRESS:8080/"

@run dev kill
elsewhere() { skein service ps -f desired-state=running --format '{{.Node}} {{.CurrentState}}' shop | grep -c 'n[13] Running'; }
await '^6$' elsewhere
@run dev start
await ready skein node inspect -f '{{.Status.State}}' "$CLUSTER-n2"
@run dev down
refused 'no development cluster' dev env
