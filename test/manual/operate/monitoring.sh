# The daemon reads these files when it starts.
@run metrics.token
grep '^{"metrics-addr"' "$PAGE" >/etc/skein/daemon.json
cluster 0

# The chat server of these tests has an internal address.
refused 'outbound.allow' sh -c 'skein alert receiver set chat https://chat.example.com/hooks/TOKEN && skein alert receiver test chat'
@run outbound.allow
@run receiver test
prints '"text"' cat ~/webhooks/TOKEN@chat.example.com
echo smtp://ops:sesame@localhost:587 >smtp-url
@run receiver set shop-team
@run receiver set ops
@run --heartbeat

image shop-web
image shop-worker 'echo "KeyError: QUEUE_URL" >&2; exit 1'
in_shop=(-d --label com.docker.stack.namespace=shop)
skein service create "${in_shop[@]}" --name shop_worker --restart-delay 1s shop-worker
skein service create "${in_shop[@]}" --name shop_web --route shop.example.com:8080 shop-web
await QUEUE_URL cat ~/webhooks/TOKEN@chat.example.com
await QUEUE_URL cat ~/webhooks/OTHER@chat.example.com
await . ls ~/webhooks/TOKEN@watch.example.com
@run skein status
said 'shop +degraded'
@run alert ls
said crash-loop
@run silence add
await '^0$' sh -c 'skein alert ls -q | wc -l'

# The line of a closed port takes 40 seconds, which pass while "top" has no data yet.
image wiki
skein network create -d overlay wiki
skein service create -d --name wiki --network wiki -p 8081:8000 wiki
image blog:1
image blog:2
skein service create -d --name blog --replicas 3 --update-order start-first blog:1
await 3/3 skein status blog
skein service update -d --image blog:2 --constraint-add node.labels.gpu==yes blog
await 'no suitable node' skein status blog
@run status blog
said '0 of 3 tasks'

image mailer 'exec sleep 3600' # As the first process of its container, it ignores SIGTERM.
skein service create -d --name mailer --replicas 3 --stop-signal TERM --stop-grace-period 30m mailer
await 3/3 skein status mailer
skein service scale -d mailer=1
await 1/1 skein status mailer
skein service scale -d mailer=3
await 'new tasks wait' skein status mailer
@run status mailer
said '1/3' '2 new tasks wait'
@run --update-order
await 3/3 skein status mailer
skein service rm mailer
skein ps -q --filter name=mailer | xargs skein kill

await 'refuses connections' skein status wiki
@run status wiki
said 'wiki +down' 'listen on 8080, not on 8000'

await shop_web skein top --by service --since 1h
@run --by stack
said '^shop '
@run --by service

# Only this service has the words that the page searches for.
image shop-cart 'echo "GET /cart TIMEOUT after 30s"; exec sleep 1d'
skein service create -q --name cart shop-cart
await TIMEOUT skein logs cart
@run panic
said 'cart\.1.*TIMEOUT'
@run --last 50
said QUEUE_URL

@run audit shop_web
@run result=forbidden

@run log-driver=local
skein service create -q --name later shop-web
prints '^local 50m$' skein inspect -f '{{.HostConfig.LogConfig.Type}} {{index .HostConfig.LogConfig.Config "max-size"}}' "$(skein ps -q --filter name=later)"

# A collector gets the lines of a container and of the page's service, and "skein logs" still has them.
busybox nc -ll -p 514 -e sh -c 'cat >>collected' &
await :514 ss -ltn
image app 'echo started'
docker run --log-driver syslog --log-opt syslog-address=tcp://logs.example.com:514 --log-opt 'tag={{.Name}}' app
await "$(docker ps -l --filter ancestor=app --format '{{.Names}}').*started" cat collected

image app 'echo started; exec sleep 1d'
yaml logging: >logging.yaml
skein deploy -d -f logging.yaml logged
await 'logged_web.*started' cat collected
await started skein logs logged_web

metrics=http://$NODE_ADDRESS:9323/metrics
prints '^401$' status "$metrics"
prints '^skein_stack_health.*"shop".* 0.5$' curl -fsS -H "Authorization: Bearer $(</etc/skein/metrics.token)" "$metrics"
