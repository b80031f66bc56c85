cluster 0

image shop-web 'mkdir /www/cgi-bin
printf "#!/bin/sh\necho Content-Type: text/event-stream; echo\nwhile echo data: \$(hostname); do sleep 5; done\n" >/www/cgi-bin/events
chmod +x /www/cgi-bin/events; hostname >/www/index.html; exec httpd -f -p 8080 -h /www'
image shop-worker
cat >compose.yaml <<'END'
name: shop
services:
  chat:
    image: shop-web
    routes: ["shop.example.com:8080"]
    deploy: {replicas: 2, update_config: {monitor: 1s}}
END
skein deploy >/dev/null

clients=()
connect() {
	for client in $(seq "$1" "$2"); do
		curl -sN -m 120 -H 'Accept: text/event-stream' http://shop.example.com/cgi-bin/events >"stream.$client" 3>&- &
		clients+=($!)
	done
}
# streams prints how many clients each replica has greeted, the fullest first.
streams() { head -qn1 stream.* | sort | uniq -c | sort -rn | awk '{print $1}' | xargs; }
answering() { for _ in $(seq 12); do curl -s http://shop.example.com/; done | sort -u | wc -l; }

await '^2$' answering
connect 1 48
await '^2[3-5] 2[3-5]$' streams
skein scale shop_chat=4 >/dev/null
await '^4$' answering
@run skein why
said 'skein restart shop_chat'

connect 49 96
await '^2[3-5]( 2[3-5]){3}$' streams
kill "${clients[@]}"
@run skein restart

yaml 'timeout: 3m' | sed 's/^/  /' >>compose.yaml
yaml start-first | sed 's/^/  /' >>compose.yaml
skein deploy --strict --detach >/dev/null
await 3m skein service inspect --format '{{index .Spec.Labels "skein.drain.timeout"}}' shop_web
await start-first skein service inspect --format '{{.Spec.UpdateConfig.Order}}' shop_worker
