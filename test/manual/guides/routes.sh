cluster 0
image shop-web
image shop-api
fill NODE-ADDRESS "$NODE_ADDRESS"
echo "$NODE_ADDRESS www.shop.example.com" >>/etc/hosts
yaml 'name: shop' >compose.yaml
@run route ls
@run curl -fsS
said '^shop-web$'

# Each example is in force before its deploy has a verdict, so the next one need not wait for that.
deploy() { skein deploy --detach --supersede >/dev/null; }
use_routes() {
	yaml 'name: shop' | sed '/routes:/d' >compose.yaml
	yaml "$1" | sed -e 's/^/    /' -e "s|ann:.*…|${login-}|" >>compose.yaml
	deploy
}

yaml shop-api >>compose.yaml
deploy
await '^shop-api$' curl -fsS http://shop.example.com/api
prints '^shop-web$' curl -fsS http://shop.example.com

use_routes redirect:
await 308 status http://www.shop.example.com
@run /cart

answer sesame sesame
@run route password
login=$(grep -o 'ann:\$\$2a[[:graph:]]*' ~/said)
use_routes password:
await 401 status http://shop.example.com/admin
@run /admin
await 200 status -u ann:sesame http://shop.example.com/admin

use_routes allow:
await 403 status http://shop.example.com/metrics
@run /metrics
prints 401 status http://shop.example.com/admin # the file no longer has the password

ip address add 10.0.5.1 dev lo
proxied() { status --interface 10.0.5.1 -H 'X-Forwarded-For: 192.0.2.7' "$@"; }
prints 403 proxied http://shop.example.com/metrics
@run trusted-proxies
await 200 proxied http://shop.example.com/metrics

use_routes sticky:
await '^Set-Cookie' curl -fsSi http://shop.example.com
prints 413 status -H 'Content-Length: 20000000' -d x http://shop.example.com
@run route inspect
said 8080

use_routes response-headers:
await '^Strict-Transport-Security' curl -fsSi http://shop.example.com
@run curl -sI
skein deploy attach >/dev/null

@run maintenance=on
await 503 status http://shop.example.com
@run curl -sI
skein service update -d --route shop.example.com:8080/api shop_web
prints 'maintenance of shop.example.com' skein route ls
await 503 status http://shop.example.com/api
skein service update -d --route shop.example.com/api,maintenance=off shop_web
await 200 status http://shop.example.com/api
skein service update -d --route-rm shop.example.com/api shop_web
@run maintenance=off
await 200 status http://shop.example.com
