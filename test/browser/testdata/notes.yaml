x-quick: &quick
  stop_signal: SIGKILL
  deploy:
    placement: {constraints: [node.labels.apps == here]}
    labels: {skein.node.down-grace: 1h, skein.drain.timeout: 1s}
    update_config: {monitor: 1s}
services:
  web:
    <<: *quick
    build: .
    command: [sh, -c, 'echo web is up; exec sleep 1h']
    env_file: ./web.env
    environment:
      PAYMENT_KEY: ${PAYMENT_KEY}
      THEME: plain
    secrets: [salt]
    volumes: [./conf:/etc/notes:ro]
  db:
    <<: *quick
    image: box:1
    command: [sh, -c, 'echo db is up; exec sleep 1h']
    volumes: [rows:/rows, cache:/cache, ./conf/motd:/etc/motd:ro]
volumes:
  cache:
  rows:
    x-skein: {backup: {to: shelf, schedule: "30 2 29 2 *"}}
secrets:
  salt: {file: salt.txt}
