cluster 0
image shop
refused certificate docker pull registry.example:5000/team/shop:2
echo "$REGISTRY_CA" >ca.crt
@run cp ca.crt

tags() { curl -fsS --cacert ca.crt -u ann:sesame https://registry.example:5000/v2/team/shop/tags/list; }
docker tag shop registry.example:5000/team/shop:3
answer ann sesame
@run docker login
@run docker push registry
prints '\["2"\]' tags
@run docker push -a
prints '"2","3"' tags
@run docker logout
docker rmi shop registry.example:5000/team/shop:{2,3}
refused 'denied|log in' docker pull registry.example:5000/team/shop:2

answer sesame
@run -u deploy
@run registry ls
said 'registry.example:5000 +deploy'
skein service create -d --name shop registry.example:5000/team/shop:2
await 1/1 replicas shop
@run registry logout
prints '^$' skein registry ls -q

@skip --cloud-identity # these need accounts at Amazon and Azure
@skip systemctl restart # these need systemd and a person at an editor
