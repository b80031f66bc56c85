cluster 1
image busybox 'echo started; sleep 1d'
printf 'FROM busybox\n' >Dockerfile
@run docker push localhost
@run docker run
await started docker logs "$(docker ps -lq)"
@run docker service create
prints 1/1 docker service ls

@run token create
token=$(grep -Ex '[^ ]{20,}' ~/said)
fill TOKEN "$token"
@run --password-stdin
said 'Login Succeeded'

manager=$NODE_ADDRESS
fill 10.0.0.1 "$manager"
@run docker swarm ca
on n2
skein swarm leave
image "$manager:2378/app" 'echo from another machine'
@run cp ca.crt
# Nodes of a development cluster trust any registry beside them, so curl tries the file.
prints 401 status --cacert "/etc/docker/certs.d/$manager:2378/ca.crt" "https://$manager:2378/v2/"
answer "$token"
@run docker login
@run docker push
on n1
prints 'from another machine' docker run localhost:2378/app
