cluster 0
image shop-web 'echo "{\"waiting_or_running\": 45}" >/www/queue; exec httpd -f -p 8080 -h /www'
image shop-worker
yaml 'name: shop' | sed '/x-skein:/,$d' >compose.yaml
skein deploy >/dev/null
@run skein scale
prints '^3/3' replicas shop_web
skein scale shop_web=1 >/dev/null

# use gives the service these examples of the page.
use() {
	yaml 'name: shop' | sed '/autoscale:/d' >compose.yaml
	for example; do yaml "$example" | sed 's/^/      /' >>compose.yaml; done
}
deploy() { skein deploy --detach --supersede >/dev/null; }

yaml 'name: shop' >compose.yaml
yaml 'mode: recommend' | sed 's/^/      /' >>compose.yaml
deploy
await '^shop_web +2/2 +2 +20 +cpu' skein autoscale ls
@run autoscale ls
prints '"Max": 20' skein autoscale inspect web
@run autoscale resources

use 'cooldown: 15m'
sed -i 's/15m/5s/' compose.yaml
deploy
await '^0/0' replicas shop_web
await shop_web skein decision ls
prints '^shop-web$' curl -fsS http://shop.example.com

yaml 'name: shop' | sed '/x-skein:/,$d' >compose.yaml
yaml waiting_or_running | sed 's/^/  /' >>compose.yaml
deploy
await 'skein cluster set' skein autoscale ls
$(skein autoscale ls | grep -o 'skein cluster set [^ )]*') >/dev/null
await '^2/2' replicas shop_worker

use timezone 'mode: auto'
deploy
await '^shop_web +auto' skein autoscale resources
await '^(2/2|6/6)' replicas shop_web # by the time of day
