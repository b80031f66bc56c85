cluster 1
image shop-web
cat >compose.yaml <<'END'
name: shop
services:
  web: {image: shop-web, routes: ["shop.example.com:8080"]}
  db: {image: shop-web, ports: ["5432:5432"], volumes: ["pg:/data"], command: [sh, -c, "date >/data/orders; exec httpd -f -p 5432"]}
volumes: {pg: {}}
END
skein swarm recovery-key recovery.key
skein backup target set --recovery-key recovery.key offsite s3://backups/shop/
skein cluster set outbound.allow=192.168.77.0/24
skein alert receiver set chat https://chat.example.com/hooks/TOKEN
skein deploy

# The app runs, but misses several points of the list. The commands must show each of those.
await shop_pg skein doctor
@run skein doctor
said 'memory limit' 'health check' shop_pg
@run skein status
said 5432
@run net paths
said 'direct, [0-9.]+ +no '
@run certificate ls
said 'shop.example.com .*missing'
@run backup status
said offsite 'No backup: shop_pg'
@run receiver test
prints '"text"' cat ~/webhooks/TOKEN@chat.example.com
