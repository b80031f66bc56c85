cluster 1
image shop-web
echo "$NODE_ADDRESS a" >>/etc/hosts
cat >compose.yaml <<END
name: shop
configs:
  migrate: {content: "#!/bin/sh\necho migrated \$\$DATABASE"}
services:
  web:
    image: shop-web
    environment: {DATABASE: orders}
    configs: [{source: migrate, target: /migrate, mode: 0555}]
    deploy: {placement: {constraints: [node.role == worker]}}
END
skein deploy
skein service create -d --name blog_web --label com.docker.stack.namespace=blog --replicas 0 shop-web

local_ssh a
@run ssh://
said shop_web

@run skein exec
said index.html
@run skein cp
prints '^shop-web$' cat index.html
@run run --like
said '^migrated orders$'

@run token create
fill ID "$(last_output | tail -n 1)"
@run whoami
said ann deploy:shop
ann() { skein --context prod "$@"; }
prints blog_web ann service ls
refused blog ann service rm blog_web

mkdir /srv/media
echo '    volumes: ["/srv/media:/media:ro"]' >>compose.yaml
refused 'grant-add.*path-ro:/srv/media' ann deploy
@run --grant-add
ann deploy

@run token rm
refused 'revoked|token|certificate' ann service ls
@run user rm
[ -z "$(skein user ls -q)" ]
prints 1/1 replicas shop_web
