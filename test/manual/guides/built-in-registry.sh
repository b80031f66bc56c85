cluster 1
image busybox 'echo started; sleep 1d'
printf 'FROM busybox\n' >Dockerfile
@run skein build
@run skein push
yaml 'name: shop' >compose.yaml
echo '    deploy: {mode: global}' >>compose.yaml
skein deploy --detach >/dev/null
await 2/2 replicas shop_web
skein stack rm shop

@run token create
token=$(grep -Ex '[^ ]{20,}' ~/said)
fill TOKEN "$token"
@run token ls

manager=$NODE_ADDRESS
fill 10.0.0.1 "$manager"
@run swarm ca
on n2
skein swarm leave
image "$manager:2378/app" 'echo from another machine'
@run cp ca.crt
# Nodes of a development cluster trust any registry beside them, so curl tries the file.
prints 401 status --cacert "/etc/docker/certs.d/$manager:2378/ca.crt" "https://$manager:2378/v2/"
@run docker login
said 'Login Succeeded'
@run docker push
on n1
prints 'from another machine' docker run localhost:2378/app
@run registry prune
prints 'from another machine' docker run localhost:2378/app
