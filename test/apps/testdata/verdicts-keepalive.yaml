# Goes with verdicts-nginx.yaml. The connections of nginx stay with the old task for as long as that runs.
services:
  nginx:
    environment: {KEEPALIVE: "true"}
  django:
    deploy: {update_config: {order: start-first}}
