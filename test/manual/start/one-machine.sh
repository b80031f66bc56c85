fill 'skein dev' "skein dev --name $CLUSTER" # the default name may be a cluster of whoever runs the tests
fill 'command -v' 'type -P'                 # here skein is also a function
@run skein dev env
await '^3$' eval 'skein node ls | grep -c Ready'
@run skein node ls
said Leader n2 n3
@run skein deploy
@run curl
said v1
@run skein scale
await 6/6 replicas hello_web
@run skein logs
said 'v1 listening'
@run curl
said v2
prints 6/6 replicas hello_web
@run skein rollback
await v1 curl -sm 5 "http://$NODE_ADDRESS:8080/"

@run dev kill
elsewhere() { skein service ps -f desired-state=running --format '{{.Node}} {{.CurrentState}}' hello_web | grep -c 'n[13] Running'; }
await '^6$' elsewhere
await 'hello is healthy' skein status hello
@run skein status
@run dev start
await ready skein node inspect -f '{{.Status.State}}' "$CLUSTER-n2"
@run unset DOCKER_HOST
refused 'no development cluster' dev env
