name: apps

x-two: &two
  replicas: 2
  update_config: {order: start-first, monitor: 1s}
x-django: &django
  image: apps-django
  environment: {SITE: shop.test}
  depends_on: {postgres: {condition: service_healthy}}
x-wordpress: &wordpress
  image: apps-wordpress
  environment: {SITE: "http://blog.test"}
  depends_on: {mariadb: {condition: service_healthy}}

# No route names its port: it is that of EXPOSE or expose.
services:
  postgres:
    build: postgres
    volumes: ["postgres:/data"]
  migrate:
    <<: *django
    command: [python3, -m, django, migrate, --run-syncdb]
    x-skein: {hook: before}
  django:
    <<: *django
    build: {context: django, args: [VERSION]}
    routes: [{host: shop.test}]
    deploy: *two
  worker:
    <<: *django
    command: [python3, -m, shop.worker]
    healthcheck: {disable: true}
    deploy: {update_config: {monitor: 1s}}

  mariadb:
    build: mariadb
    volumes: ["mariadb:/data"]
  install:
    <<: *wordpress
    command: [php8.2, /install.php]
    x-skein: {hook: before}
  wordpress:
    <<: *wordpress
    build: {context: wordpress, args: [VERSION]}
    routes: [{host: blog.test}]
    deploy: *two

  node:
    image: apps-node
    build: {context: node, args: [VERSION]}
    routes: [{host: live.test}]
    deploy: {update_config: {monitor: 1s}}
  grpc:
    image: apps-node
    command: [node, /app/grpc.js]
    expose: [50051]
    routes: [{host: grpc.test}]
    deploy: *two

volumes: {postgres: {}, mariadb: {}}
