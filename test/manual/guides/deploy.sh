cluster 0
skein swarm leave --force
image busybox
@run skein certificate ls
await valid skein certificate ls
await 200 status https://shop.example.com
@run curl
said Hello

# Each further deploy changes a label, which replaces no task.
release() { sed -i "s/deploy: .*/deploy: {replicas: 2, labels: {release: $1}}/" compose.yaml; }
released() { prints "^$1\$" skein service inspect -f '{{.Spec.Labels.release}}' shop_web; }
release ci
COMMIT=abc123
@run --wait-turn
released ci
prints abc123 skein stack history shop

release approved
@run plan.json
released ci
@run apply --plan
released approved

# Docker's reader knows neither build nor routes.
echo 'services: {web: {image: shop-web, deploy: {labels: {release: stock}}}}' >compose.yaml
@run deploy attach
said succeeded
released stock
@run service inspect
said '^completed'
