name: shop

x-skein:
  backup: {to: offsite, schedule: "0 3 * * *", keep: 30d, verify: "@daily"}

# All of Laravel's services share one image and these settings.
x-app: &app
  build: .
  image: shop-app
  environment:
    APP_NAME: Shop # mail shows it as the sender
    APP_ENV: production
    APP_DEBUG: "false"
    APP_URL: https://${DOMAIN:-shop.example.com}
    # The prefix PROD_ keeps a deploy from taking the values of your development .env.
    APP_KEY: ${PROD_APP_KEY:?}
    LOG_CHANNEL: stderr # a log file would be lost with its container
    LOG_LEVEL: info

    DB_CONNECTION: pgsql
    DB_HOST: db
    DB_DATABASE: shop
    DB_USERNAME: shop
    DB_PASSWORD: ${PROD_DB_PASSWORD:?}

    # Replicas share no files, so all of this is in the database.
    SESSION_DRIVER: database
    CACHE_STORE: database # Laravel 10 calls it CACHE_DRIVER
    QUEUE_CONNECTION: database
    DB_QUEUE_RETRY_AFTER: 90
    APP_MAINTENANCE_DRIVER: cache
    APP_MAINTENANCE_STORE: database

    # Laravel's default mailer only writes to the log, at a level that is dropped here.
    MAIL_MAILER: smtp
    MAIL_HOST: ${PROD_MAIL_HOST:-}
    MAIL_PORT: ${PROD_MAIL_PORT:-587}
    MAIL_USERNAME: ${PROD_MAIL_USER:-}
    MAIL_PASSWORD: ${PROD_MAIL_PASSWORD:-}
    MAIL_FROM_ADDRESS: noreply@${DOMAIN:-shop.example.com}

    # Uploads are in a bucket. An app without uploads needs none of these variables.
    FILESYSTEM_DISK: s3 # not tested with Laravel's own S3 driver
    AWS_ENDPOINT: ${S3_ENDPOINT:-null} # Laravel reads "null" as no value, which means Amazon
    AWS_DEFAULT_REGION: ${S3_REGION:-us-east-1}
    AWS_BUCKET: ${S3_BUCKET:-}
    AWS_ACCESS_KEY_ID: ${S3_KEY:-}
    AWS_SECRET_ACCESS_KEY: ${S3_SECRET:-}
    # A store of your own seldom has a host name for each bucket. Set S3_PATH_STYLE=false if yours demands that name.
    AWS_USE_PATH_STYLE_ENDPOINT: ${S3_PATH_STYLE:-true}
    # Several S3 providers refuse the checksums that Amazon's client adds by default.
    AWS_REQUEST_CHECKSUM_CALCULATION: when_required

x-artisan: &artisan
  <<: *app
  stop_signal: SIGTERM # the image's signal is Apache's SIGWINCH, which artisan ignores
  init: true # as process 1, a command without a signal handler would ignore SIGTERM too

services:
  web:
    <<: *app
    routes:
      - host: ${DOMAIN:-shop.example.com}
        port: 80
        max-body: 20M # post_max_size in apache.conf
    healthcheck:
      test: [CMD, curl, -fsS, -o, /dev/null, "http://127.0.0.1/up"]
      interval: 10s
      start_period: 2m
    deploy:
      replicas: 3

  worker:
    <<: *artisan
    # Keep this order: --timeout < stop_grace_period < DB_QUEUE_RETRY_AFTER.
    command: [php, artisan, "queue:work", --timeout=60, --tries=3]
    stop_grace_period: 75s
    deploy:
      replicas: 2

  scheduler:
    <<: *artisan
    command: [php, artisan, "schedule:run"]
    x-skein:
      cron:
        schedule: "* * * * *"
        overlap: allow # or a slow task would skip all that is due in the next minutes
        start-deadline: 30s # a run that slipped into the next minute would repeat that minute's tasks
        deadline: 1h # longer than your longest scheduled task

  migrate:
    <<: *artisan
    command: [php, artisan, migrate, --force] # in production, it asks first without --force
    depends_on:
      db: {condition: service_healthy}
    x-skein: {hook: before}

  db:
    image: postgres:17
    environment:
      POSTGRES_USER: shop
      POSTGRES_PASSWORD: ${PROD_DB_PASSWORD:?}
    volumes: ["pg:/var/lib/postgresql/data"]
    stop_grace_period: 1m
    healthcheck:
      test: [CMD, pg_isready, -h, 127.0.0.1, -U, shop]
      start_period: 5m

volumes:
  pg:
