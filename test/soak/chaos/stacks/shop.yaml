# This is a Go template, which writeStack fills in.
services:
  # Skein chooses start-first for this service. The file names no replicas, so deploys have to keep the count.
  web:
    image: "{{.Image}}"
    environment:
      ROLE: web
      VERSION: "{{.Version.shop_web}}"
      BEHAVIOR: "{{.Behavior.shop_web}}"
      SECRET_FILE: /run/secrets/token
    secrets: [token]
    routes: [{host: shop.test, port: 8080, https: "off"}]
    ports: ["8080:8080"]
    deploy:
      # A held request has to outlast the wait for a rollback.
      labels: {skein.drain.timeout: 5m}
      {{- if eq .Behavior.shop_web "too-large"}}
      resources: {reservations: {memory: 100000G}}
      {{- end}}

  # This service is updated stop-first, and is slow to stop.
  worker:
    image: "{{.Image}}"
    environment:
      ROLE: worker
      VERSION: "{{.Version.shop_worker}}"
      BEHAVIOR: "{{.Behavior.shop_worker}}"
    deploy:
      replicas: 2
      {{- if eq .Behavior.shop_worker "too-large"}}
      resources: {reservations: {memory: 100000G}}
      {{- end}}

  # Nothing can replace this task while its node is away, and no deploy changes it.
  pinned:
    image: "{{.Image}}"
    environment: {ROLE: idle}
    deploy:
      placement: {constraints: ["node.hostname=={{.PinnedHost}}"]}

  cron:
    image: "{{.Image}}"
    environment: {ROLE: cron}
    deploy: {mode: replicated-job}
    x-skein:
      cron: {schedule: "@every 5s", history: 2}

  db:
    image: "{{.Image}}"
    environment: {ROLE: database}
    ports: ["0.0.0.0:5432:8080"]
    volumes: ["rows:/data"]
    deploy:
      placement: {constraints: [node.role==worker]}

secrets:
  token: {external: true}

volumes:
  rows:
    {{- if .Protected}}
    x-skein:
      standby: {every: 3s, failover: 15s, max-loss: 10m, freeze: 10s}
      backup: {to: nas, schedule: "* * * * *", keep: 3, freeze: 10s}
    {{- end}}
