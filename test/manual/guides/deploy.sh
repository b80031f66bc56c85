cluster 0
image busybox
yaml 'name: shop' >compose.yaml
grep -A2 "^FROM" "$PAGE" >Dockerfile
echo Hello >index.html
@run skein deploy
prints '^Hello$' curl -fsS http://shop.example.com
@run skein status
@run New greeting
prints 'Hello again' curl -fsS http://shop.example.com

cp Dockerfile Dockerfile.good
sed -i 's|^CMD.*|CMD ["sh", "-c", "echo cannot read /etc/shop.conf; exit 3"]|' Dockerfile
@run exit code
said 'cannot read /etc/shop.conf' '^exit code 2$'
prints 'Hello again' curl -fsS http://shop.example.com
mv Dockerfile.good Dockerfile

@run skein rollback
said 'to revision 1,'
prints 'Hello again' curl -fsS http://shop.example.com
@run skein rollback
prints '^Hello$' curl -fsS http://shop.example.com
echo Hello >index.html
@run stack history

sed -i 's/replicas: 2/replicas: 3/' compose.yaml
@run skein plan
prints 2/2 replicas shop_web
@run skein apply
prints 3/3 replicas shop_web

sed -i 's/shop.example.com/store.example.com/' compose.yaml
@run exit code
prints '^Hello$' curl -fsS http://shop.example.com
@run --allow
prints '^Hello$' curl -fsS -H 'Host: store.example.com' http://shop.example.com
sed -i 's/store.example.com/shop.example.com/' compose.yaml
skein deploy --allow store.example.com

@run stack lock
@run exit code
said 'Black Friday' '^exit code 1$'
@run stack unlock

@run stack stop
prints '^shop +stopped +0/0' skein status
prints '^shop was stopped .* ago by ' skein status shop
prints '"State":"healthy"' skein status --format json
await '^503$' curl -s -o /dev/null -w '%{http_code}' http://shop.example.com
refused 'skein stack start shop' skein exec web true
# A deploy that had begun to build would fail for the missing file.
mv index.html index.away
refused 'skein stack start shop' skein deploy
mv index.away index.html
@run stack start
prints '^Hello$' curl -fsS http://shop.example.com
prints '^piped$' sh -c 'echo piped | skein exec -iT web cat'
prints 'add -i' sh -c 'echo piped | skein run -T --like web true 2>&1'

yaml 'hook: before' >>compose.yaml
@run Add a migration
prints 'run your migrations here' skein logs migrate

# What follows has the commands for CI of docs/reference/deploy.md and docs/guides/ci.md. Each deploy changes a label, which replaces no task.
release() { sed -i "s/deploy: .*/deploy: {replicas: 3, labels: {release: $1}}/" compose.yaml; }
released() { prints "^$1\$" skein service inspect -f '{{.Spec.Labels.release}}' shop_web; }
sed -i 's/run your migrations here/approved migration/' compose.yaml
release approved
skein plan --format json shop >plan.json
skein apply --plan "$(jq -r .Digest plan.json)" shop
released approved
prints 'approved migration' skein logs migrate

release ci
skein deploy --strict --no-build --with-registry-auth --wait-turn 30m --timeout 10m -m abc123 shop
released ci
prints abc123 skein stack history shop

# Docker's reader knows neither build nor routes.
echo 'services: {web: {image: shop-web, deploy: {labels: {release: stock}}}}' >compose.yaml
docker stack deploy -c compose.yaml shop
prints succeeded skein deploy attach shop
released stock
prints '^completed' docker service inspect -f '{{.UpdateStatus.State}}: {{.UpdateStatus.Message}}' shop_web

@run stack rm
prints '^$' skein service ls -q
