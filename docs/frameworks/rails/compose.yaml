name: shop

# All services of the app run the image that `web` builds, with these variables.
x-environment: &environment
  DOMAIN: ${DOMAIN:-shop.example.com}
  RAILS_MASTER_KEY: ${RAILS_MASTER_KEY:?}
  DATABASE_URL: postgres://postgres:${DB_PASSWORD:?}@db/shop
  REDIS_URL: redis://redis:6379/0 # Sidekiq and Action Cable both read it
  REDIS_CACHE_URL: redis://cache:6379/0
  S3_ENDPOINT: ${S3_ENDPOINT:?}
  S3_REGION: ${S3_REGION:?}
  S3_BUCKET: ${S3_BUCKET:?}
  S3_KEY: ${S3_KEY:?}
  S3_SECRET: ${S3_SECRET:?}
  # Several S3 providers refuse the checksums that Amazon's client adds by default.
  AWS_REQUEST_CHECKSUM_CALCULATION: when_required

services:
  web:
    build: .
    # With the image's own command, bin/docker-entrypoint would run db:prepare in every replica.
    command: [bundle, exec, puma]
    environment:
      <<: *environment
      WEB_CONCURRENCY: 2 # Puma's processes
      RAILS_MAX_THREADS: 3 # in each process
    routes:
      - host: ${DOMAIN:-shop.example.com}
        port: 3000
      - host: ${DOMAIN:-shop.example.com}
        path: /assets
        port: 3000
        compress: on # Puma does not compress
    healthcheck:
      test: [CMD, curl, -fsS, -o, /dev/null, "http://127.0.0.1:3000/up"]
      interval: 10s
      start_period: 2m
    depends_on: &stores
      db: {condition: service_healthy}
      redis: {condition: service_healthy}
      cache: {condition: service_healthy}
    deploy:
      replicas: 3

  worker:
    image: shop-web
    command: [bundle, exec, sidekiq, --concurrency, "5", --timeout, "50"]
    environment: *environment
    # Longer than --timeout, so that Sidekiq can put unfinished jobs back before it is killed.
    stop_grace_period: 1m
    healthcheck:
      test: [CMD, test, -e, /tmp/sidekiq-ready]
      interval: 10s
      start_period: 2m
    depends_on: *stores
    deploy:
      replicas: 2

  migrate:
    image: shop-web
    command: [bin/rails, "db:prepare"]
    environment: *environment
    depends_on: *stores
    x-skein: {hook: before}

  report:
    image: shop-web
    command: [bin/rails, "reports:daily"] # a Rake task of your own
    environment: *environment
    x-skein:
      cron: {schedule: "30 2 * * *", deadline: 1h}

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
    # Queued jobs exist only here, so Redis writes them to disk, and never evicts them.
    command: [redis-server, --appendonly, "yes", --maxmemory-policy, noeviction]
    volumes: ["redis:/data"]
    stop_grace_period: 1m
    healthcheck: &ping
      test: [CMD-SHELL, "redis-cli ping | grep -q PONG"]
      start_period: 5m

  # A cache must evict, so it cannot share a server with the jobs.
  cache:
    image: redis:8
    pull_policy: missing # a deploy does not empty the cache because its tag has moved
    command: [redis-server, --save, "", --maxmemory, 256mb, --maxmemory-policy, allkeys-lru]
    tmpfs: [/data] # in place of the image's volume, which would be backed up
    healthcheck: *ping

volumes:
  pg:
  redis:
    # Without "verify", which would take it for a loss of data when Redis compacts its file.
    x-skein: {backup: {to: offsite, schedule: "0 3 * * *"}}

x-skein:
  backup: {to: offsite, schedule: "0 3 * * *", keep: 30d, verify: "@daily"}
