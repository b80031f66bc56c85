cluster 0
for version in 1 2 4 5 6; do image "shop-web:$version"; done
image shop-web:3 'exec nc -ll -p 8080 -e echo -e "HTTP/1.0 500 Broken\r\n\r"'
yaml 'name: shop' >compose.yaml
VERSION=1 skein deploy >/dev/null
use() { { yaml 'name: shop' | sed '/canary:/d' && yaml "$1" | sed 's/^/      /'; } >compose.yaml; }
serves() { prints "^shop-web:$1\$" curl -fsS http://shop.example.com; }
progress() { skein service inspect -f '{{.UpdateStatus.Message}}' shop_web; }

# A canary is judged by the requests of clients.
while :; do
	curl -s 'http://shop.example.com/?[1-10]' >/dev/null || true
	sleep 0.3
done &

@run VERSION=2
serves 2

use max-errors
@run VERSION=3
said '^exit code 2$'
serves 2

use 'promote: manual'
@run VERSION=4
await 'waiting for .skein service promote' progress
@run service inspect
@run service promote
skein deploy attach >/dev/null
serves 4

VERSION=5 skein deploy --detach >/dev/null
await '^shop-web:5$' curl -fsS 'http://shop.example.com/?[1-10]'
@run service abort
refused 'rolled back' skein deploy attach
serves 4

use blue-green
VERSION=6 skein deploy --detach >/dev/null
await '^shop-web:6$' curl -fsS http://shop.example.com
skein service promote web
skein deploy attach >/dev/null
serves 6
