cluster 0
image shop
refused certificate skein pull registry.example:5000/team/shop:2
echo "$REGISTRY_CA" >ca.crt
@run cp ca.crt

tags() { curl -fsS --cacert ca.crt -u ann:sesame https://registry.example:5000/v2/team/shop/tags/list; }
answer ann sesame
@run skein login
@run skein push
prints '\["2"\]' tags
docker tag shop registry.example:5000/team/shop:3
docker push -a registry.example:5000/team/shop >/dev/null
prints '"2","3"' tags
@run image rm --cluster
docker logout registry.example:5000
docker rmi shop registry.example:5000/team/shop:{2,3}
refused 'denied|log in' docker pull registry.example:5000/team/shop:2

answer sesame
@run -u deploy
@run registry ls
yaml 'name: shop' >compose.yaml
skein deploy --detach
await 1/1 replicas shop_web
@run registry logout
prints '^$' skein registry ls -q

@skip AKIA # needs an account at Amazon
@skip --cloud-identity # needs a machine at Azure
