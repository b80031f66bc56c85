x-box: &box
  image: box:1
  stop_signal: SIGKILL
  deploy:
    placement: {constraints: [node.labels.apps == here]}
    labels: {skein.node.down-grace: 1h, skein.drain.timeout: 1s}
    update_config: {monitor: 1s}
services:
  web:
    <<: *box
    command: [sh, -c, 'echo hello >/index.html; exec httpd -f -p 8080']
    environment: {GREETING: $GREETING}
    routes: ["shop.test:8080"]
    secrets: [key]
  db:
    <<: *box
    profiles: [data]
    command: [sleep, 1h]
    volumes: ["data:/data"]
volumes:
  data:
    x-skein: {backup: {to: shelf, schedule: "30 2 29 2 *"}}
secrets:
  key: {external: true, name: shop_key}
