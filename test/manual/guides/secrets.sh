cluster 0
image shop-web 'trap "echo reloaded \$(cat /run/secrets/api_key)" HUP; echo ready; while :; do sleep 1d & wait; done'
yaml 'name: shop' | sed '/image:/a\    deploy: {update_config: {monitor: 1s}}' >compose.yaml
echo first >api_key.txt
echo second >new_key.txt
key() { skein exec shop_web -- cat /run/secrets/api_key; }
updated() { await completed skein service inspect -f '{{.UpdateStatus.State}}' shop_web; }
@run secret ls
prints first key
@run secret update
prints second key
await '^1 .* ago *$' skein secret history shop_api_key
@run secret history
@run skein deploy
prints second key
@run secret rollback
await first key
updated

yaml on-change >compose.override.yaml
skein deploy >/dev/null
echo third >next_key.txt
@run next_key.txt
await 'reloaded third' skein logs web
echo fourth | skein secret update shop_api_key -
await 'reloaded fourth' skein logs web
