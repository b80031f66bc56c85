# Django under gunicorn, with Celery, PostgreSQL and Redis.
# "shop.wsgi" and "-A shop" name the package that has your settings.py.
name: shop

# What the four services that run your code share.
x-app: &app
  build: .
  environment:
    DOMAIN: ${DOMAIN:-shop.example.com}
    SECRET_KEY: ${SECRET_KEY:?}
    DB_PASSWORD: ${DB_PASSWORD:?}
    # The bucket for uploads. An app without uploads leaves these variables unset.
    S3_BUCKET: ${S3_BUCKET:-}
    AWS_ENDPOINT_URL: ${S3_ENDPOINT:-}
    AWS_DEFAULT_REGION: ${S3_REGION:-us-east-1}
    AWS_ACCESS_KEY_ID: ${S3_KEY:-}
    AWS_SECRET_ACCESS_KEY: ${S3_SECRET:-}
    # Several S3 providers refuse the checksums that Amazon's client adds by default.
    AWS_REQUEST_CHECKSUM_CALCULATION: when_required
  healthcheck: {disable: true}   # a HEALTHCHECK in the Dockerfile would fail where no web server runs

services:
  web:
    <<: *app
    # If gunicorn 25.1 or later logs "Control server error", its user has no home folder. It serves all the same.
    command: [gunicorn, shop.wsgi, --bind=0.0.0.0:8000, --workers=2, --threads=4, --preload, --worker-tmp-dir=/dev/shm]
    routes:
      - host: ${DOMAIN:-shop.example.com}
        port: 8000
        max-body: 50M
    healthcheck:             # python:3.13-slim has neither curl nor wget
      test: [CMD, python, -c, "import urllib.request as r; r.urlopen('http://127.0.0.1:8000/healthz')"]
      interval: 10s
      start_period: 1m
    stop_grace_period: 35s   # on SIGTERM, gunicorn waits up to 30 seconds for its workers
    depends_on: [worker]     # workers are updated first, because an old one drops jobs whose name it does not know
    deploy:
      replicas: 3

  migrate:
    <<: *app
    command: [python, manage.py, migrate, --noinput]
    depends_on:
      db: {condition: service_healthy}
    x-skein: {hook: before}   # once in each deploy, before the new version starts

  worker:
    <<: *app
    command: [celery, -A, shop, worker, --concurrency=2, --loglevel=INFO]   # the default is a process for each CPU
    stop_grace_period: 10m    # longer than your longest job
    depends_on:
      db: {condition: service_healthy}
      redis: {condition: service_healthy}
    deploy:
      replicas: 2

  beat:
    <<: *app
    command: [celery, -A, shop, beat, --schedule=/var/tmp/celerybeat-schedule, --loglevel=INFO]
    volumes: ["beat:/var/tmp"]   # when each job last ran; any user may write to /var/tmp
    depends_on: [worker]
    deploy:
      replicas: 1                # a second beat would send each scheduled job twice
      update_config: {order: stop-first}

  db:
    image: postgres:17
    environment:
      POSTGRES_DB: shop
      POSTGRES_PASSWORD: ${DB_PASSWORD:?}
    volumes: ["pg:/var/lib/postgresql/data"]
    stop_grace_period: 1m
    healthcheck:
      test: [CMD, pg_isready, -h, 127.0.0.1, -U, postgres]
      start_period: 5m

  redis:
    image: redis:8
    # Redis writes the queue to disk every second, and notices the clients of a dead machine sooner.
    command: [redis-server, --appendonly, "yes", --tcp-keepalive, "30"]
    volumes: ["redis:/data"]
    healthcheck:
      test: redis-cli ping | grep -q PONG
      start_period: 1m

volumes:
  pg:
  beat:
    # Its loss costs at most one scheduled run, and "verify" would take it for a loss of data when a restart shrinks it.
    x-skein: {backup: off}
  redis:
    # Without "verify", which would take it for a loss of data when Redis compacts its file.
    x-skein: {backup: {to: offsite}}

x-skein:
  backup: {to: offsite, schedule: "0 3 * * *", keep: 30d, verify: "@daily"}
