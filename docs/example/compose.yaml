name: shop

services:
  web:
    build: .
    routes: ["${DOMAIN:-shop.test}:8000"]
    environment: &database
      DATABASE_URL: postgres://postgres:${DB_PASSWORD:?}@db/postgres
    healthcheck:
      test: [CMD, python, -c, "import urllib.request as r; r.urlopen('http://127.0.0.1:8000/health')"]
      start_period: 1m
    deploy:
      replicas: 3

  migrate:
    image: shop-web
    command: [python, migrate.py]
    environment: *database
    depends_on:
      db: {condition: service_healthy}
    x-skein: {hook: before}

  db:
    image: postgres:17
    environment:
      POSTGRES_PASSWORD: ${DB_PASSWORD:?}
    volumes: ["pg:/var/lib/postgresql/data"]
    stop_grace_period: 1m
    healthcheck:
      test: [CMD, pg_isready, -h, 127.0.0.1, -U, postgres]
      start_period: 5m

volumes:
  pg:
