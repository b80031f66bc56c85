name: shop
x-box: &box
  image: box:1
  stop_signal: SIGKILL
  labels: {note: <img src=x>}
  deploy: &deploy
    labels: {skein.node.down-grace: 1h, skein.drain.timeout: 1s}
    update_config: {monitor: 1s}
    rollback_config: {monitor: 1s, parallelism: 0}
services:
  web:
    <<: *box
    command: [sh, -c, 'echo "serving $$VERSION on $$NODE"; printf "\033[31m<img src=x>\033[0m\n" >&2; exec httpd -f -p 8080']
    environment: {VERSION: v1, NODE: "{{.Node.Hostname}}"}
    secrets: [password]
    ports: ["8081:8080", "127.0.0.1:8082:8080"]
    routes: ["shop.test:8080"]
    deploy:
      <<: *deploy
      replicas: 3
      placement: {constraints: [node.role == worker]}
      update_config: {monitor: 1s, delay: 1h} # the test lets the rollout go on when it has seen its first step
  migrate:
    <<: *box
    command: [sh, -c, "${MIGRATE:-true}"]
    x-skein: {hook: before}
    deploy: {mode: replicated-job}
  backup:
    <<: *box
    command: [echo, saved]
    deploy: {mode: replicated-job}
    x-skein: {cron: {schedule: "30 2 29 2 *"}}
secrets:
  password: {environment: PASSWORD}
