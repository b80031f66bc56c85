# TestAppsFromBeforeTheirRecords has release 76719064 deploy this file. Its values are spelled in several of the ways that the release accepts.
# Production's host is in no build argument or bound file. There the next deploy of a preview replaces it, on purpose.
name: shop

x-app: &app
  image: base:1
  init: true
  command: [sleep, "${NAP:-99999}"]
  deploy: {update_config: {monitor: 1s}}

x-skein:
  binds: {./templates: files}

services:
  web:
    <<: *app
    image: shop_web
    build: {context: image, args: [REGION]}
    command: [busybox, httpd, -f, -p, "8080", -h, /site]
    env_file: web.env
    environment:
      SITE: https://shop.test
      DATABASE_URL: postgres://app:${DB_PASSWORD}@db/shop
      STRIPE_KEY: ${STRIPE_KEY}
      LEVEL: ${LEVEL:-info}
      EMPTY: ${NEVER_SET}
      PRICE: $$5
      REGION:
    secrets: [from_file, from_variable]
    configs: [inline]
    volumes: ["./site:/site:ro", "./app.conf:/etc/app.conf", "./templates:/templates"]
    routes:
      - {host: shop.test, port: 8080, compress: true, sticky: "on", max-body: 10M, timeout: 90s, https: "off"}
      - {host: shop.test, path: /admin, port: 8080, password: ["${STAFF}"], allow: [10.0.0.0/8]}
      - {host: www.shop.test, redirect: shop.test}
    x-skein:
      secrets: {on-change: file}
      configs: {on-change: signal, signal: USR1}
      drain: {timeout: 1500ms, order: start-first}
      autoscale: {min: 1, max: 3, requests: 500, memory: 200M, cooldown: 300s}
  api:
    <<: *app
    command: [busybox, httpd, -f, -p, "8080"]
    routes: ["api.test:8080"]
    x-skein:
      canary: {steps: [10, 50], interval: 2m, max-errors: 5%, max-latency: 500ms}
      priority: 10
      placement: {strategy: binpack}
  db:
    <<: *app
    environment: {POSTGRES_PASSWORD: "${DB_PASSWORD:?}"}
    volumes: ["rows:/data"]
  worker:
    <<: *app
    # Git tracks files in both folders. The release makes them paths of the node, and they have to stay that.
    volumes: ["./config:/config", "./uploads:/uploads"]
    x-skein:
      resources: {mode: recommend, window: 48h}
  report:
    image: base:1
    command: [sh, -c, "true"]
    x-skein:
      cron: {schedule: "30 2 29 2 *", zone: Europe/Berlin, retries: 2, deadline: 60m}
  migrate:
    image: base:1
    command: [sh, -c, "true"]
    x-skein: {hook: before}
  mask:
    image: base:1
    command: [sh, -c, "true"]
    profiles: [preview]
    x-skein: {hook: before}

secrets:
  from_file: {file: "${TOKEN_FILE}"}
  from_variable: {environment: DB_PASSWORD}

configs:
  inline: {content: "region=${REGION}"}

volumes:
  rows:
    x-skein:
      backup: {to: disk, schedule: "0 3 * * *", timezone: Europe/Berlin, keep: 30d, freeze: 10s}
      standby: {every: 60s, max-loss: 1h, failover: "off"}
