# The app of TestTeamsDay. Each checkout has this file as compose.yaml, beside a copy of the folder django.
name: shop

services:
  postgres:
    image: team-postgres
    volumes: ["postgres:/data"]
    deploy: {update_config: {monitor: 1s}}
  migrate:
    image: shop_web
    command: [python3, -m, django, migrate, --run-syncdb]
    depends_on: {postgres: {condition: service_healthy}}
    x-skein: {hook: before}
  mask:
    image: team-postgres
    command: [/pg/psql, -h, postgres, postgres, -c, "update shop_order set content = 'masked'"]
    depends_on: {postgres: {condition: service_healthy}}
    profiles: [preview]
    x-skein: {hook: mask}
  web:
    image: shop_web
    build: django
    environment:
      SITE: shop.test
      VERSION: ${VERSION}
      STRIPE_KEY: ${STRIPE_KEY}
      BANNER: ${BANNER}
    secrets: [mail_token]
    routes: [{host: shop.test, port: 8000}]
    deploy: {update_config: {monitor: 1s}}

secrets:
  mail_token: {file: mail_token.txt}

volumes:
  postgres: {x-skein: {backup: {to: disk, schedule: "off", freeze: 1m}}}
