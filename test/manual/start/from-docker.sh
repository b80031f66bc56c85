# A cluster of one node stands in for the old Swarm, since it has Docker's API. TestMachines with -long migrates from Debian's Docker.
cluster 1
on n2
skein swarm leave
await '.' skein swarm init
image registry.example.com/shop 'test -f /data/index.html || cat /run/secrets/token >/data/index.html; exec httpd -f -p 8080 -h /data'
docker push -q registry.example.com/shop
echo sesame >token
cat >old.yaml <<'END'
services:
  web: {image: registry.example.com/shop, ports: ["8080:8080"], secrets: [token], volumes: ["uploads:/data"]}
secrets: {token: {file: token}}
volumes: {uploads: {}}
END
docker stack deploy -c old.yaml shop
await sesame curl -sS -m 5 "http://$NODE_ADDRESS:8080/"
skein exec shop_web -- sh -c 'echo logo >/data/logo.png'
local_ssh old
on n1
skein node rm --force "$CLUSTER-n2"

@run skein migrate
prints '^$' skein volume ls -q
answer y
@run --carry
prints 'shop_web=1' cat migrated/way-back.txt
@run skein deploy
await '^logo$' curl -sS -m 5 "http://$NODE_ADDRESS:8080/logo.png"
prints '^sesame$' skein exec shop_web -- cat /run/secrets/token
