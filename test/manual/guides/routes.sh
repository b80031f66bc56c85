cluster 0
image app
fill IMAGE app
fill ANY-NODE "$NODE_ADDRESS"
@run service create
await 200 status http://shop.example.com/api
@run curl
said 'app$'
@run sticky
await '^Set-Cookie' curl -fsSi http://shop.example.com/api
prints 413 status -H 'Content-Length: 20000000' -d x http://shop.example.com/api
@run route ls
said 'shop.example.com.*/api'
@run route inspect
said 8080
@run --route-rm
prints '^$' skein route ls -q

skein service create -d --name web --update-monitor 1s --route shop.example.com:8080 app
answer sesame sesame
@run /admin
await 308 status http://shop.example.com/admin
@run /metrics
await 403 status http://shop.example.com/metrics
answer sesame sesame
@run --compose
said 'ann:\$\$2a\$\$'

ip address add 10.0.5.1 dev lo
proxied() { status --interface 10.0.5.1 -H 'X-Forwarded-For: 192.0.2.7' -H 'X-Forwarded-Proto: https' "$@"; }
prints 403 proxied http://shop.example.com/metrics
@run trusted-proxies
await 200 proxied http://shop.example.com/metrics
prints 401 proxied http://shop.example.com/admin
await 200 proxied -u ann:sesame http://shop.example.com/admin
