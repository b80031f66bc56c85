cluster 0

# A replica completes 4 requests a second, and 30 arrive, for at most two minutes.
image launch-web 'mkdir /www/cgi-bin; cp /www/api /www/poll
printf "#!/bin/sh\nsleep 1; echo Content-Type: text/plain; echo\n" >/www/cgi-bin/page
chmod +x /www/cgi-bin/page; exec httpd -f -p 8080 -h /www'
yaml 'name: launch' | sed 's/max: 10/max: 3/' >compose.yaml
skein deploy >/dev/null
for _ in $(seq 120); do
	curl -s -m 10 --parallel --parallel-immediate 'http://shop.example.com/cgi-bin/page?[1-30]' &
	sleep 1
done >/dev/null 2>&1 3>&- &
visitors=$!
await 'max is 3; concurrency' skein autoscale ls
await '^3/3' replicas launch_web
await 'it is overloaded' sh -c 'skein status || true'
prints '^200$' status http://shop.example.com/poll
fill 'skein why launch_web' 'skein why launch_web || [ $? = 1 ]'
@run skein why
said 'degraded' 'skein.autoscale.max='
kill $visitors
skein stack rm launch >/dev/null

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

sed -i 's/cpu: 60%/cpu: 70/' compose.yaml
prints 'such as cpu: 70%' skein deploy --strict --supersede
prints 'such as cpu: 70%' skein why shop_web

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
