cluster 1 --acme-dns-hook /etc/zone/hook
image app
skein service create -d --name web --route shop.example.com:8080 --route one.apps.example.com:8080 app
@run certificate ls
said shop.example.com
await '^app$' curl -fsS https://shop.example.com

@run certificate order
await 'matched.*"\*\.apps\.example\.com"' curl -fsSv --connect-to "::$NODE_ADDRESS" https://one.apps.example.com

second=${NODE_ADDRESS%.*}.2
await '^app$' curl -fsS --connect-to "::$second" https://shop.example.com
fill edge-1 "$CLUSTER-n1"
@run route ls
said "$CLUSTER-n1"
await '^7$' sh -c "curl -so /dev/null -m 5 http://$second; echo \$?" # 7: no connection
await '^app$' curl -fsS https://shop.example.com

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -subj /CN=shop.example.com -keyout privkey.pem -out fullchain.pem \
	-addext subjectAltName=DNS:shop.example.com -addext basicConstraints=CA:FALSE
@run certificate add
await '^app$' curl -fsS --cacert fullchain.pem https://shop.example.com
