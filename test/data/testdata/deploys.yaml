# What a Compose file can say about the order of starts and stops, about profiles and about variables. See monthdeploys_test.go.
x-app: &app
  image: plain:1
  init: true
  restart: always
  command: [sleep, "99999"]
  dns: [127.0.0.1] # A name that the project lacks is asked of no server outside.
  deploy: &deploy
    placement: {constraints: [node.role==manager]}
    update_config: {monitor: 1s}
services:
  # Appends what it is sent to /data/rows. Its first start is slow on any machine: it lasts until app has failed more often than a deploy allows.
  db:
    <<: *app
    volumes: ["data:/data"]
    healthcheck: {test: "busybox nc 127.0.0.1 5432 </dev/null", interval: 1s, start_period: 5m, start_interval: 500ms}
    command:
      - sh
      - -c
      - |
        until grep -qs xxxx /data/failures; do sleep 0.1; done
        exec busybox nc -ll -p 5432 -e sh -c 'cat >>/data/rows'

  # Exits until it can connect.
  app:
    <<: *app
    depends_on: [db]
    volumes: ["data:/data"]
    command:
      - sh
      - -c
      - |
        busybox timeout 1 busybox nc db 5432 </dev/null && exec sleep 99999
        echo -n x >>/data/failures
        exit 1

  api:
    <<: *app
    depends_on:
      db: {condition: service_healthy}
      migrate: {condition: service_completed_successfully}
    environment: {EVENT: "${EVENT}", REGION: "${REGION}", PASSWORD: "${PASSWORD}", LEVEL: "${LEVEL:-info}"}

  # Exits unless its upstream has an address, as nginx does. It has no depends_on, so it starts while api still waits.
  front:
    <<: *app
    command: [sh, -c, "busybox nslookup -type=a api. | grep ^Name: && exec sleep 99999"]

  # Needs a while to finish its job after SIGTERM, and then saves it. Under Skein it is not on the database's machine.
  worker:
    <<: *app
    profiles: [jobs]
    depends_on: [db]
    deploy: {<<: *deploy, placement: {constraints: [node.role==worker]}}
    stop_grace_period: 1m
    command:
      - sh
      - -c
      - |
        trap 'sleep 2; echo last-job | busybox nc -w 10 db 5432; exit' TERM
        sleep 99999 &
        wait

  debugger: {<<: *app, profiles: [debug]}

  # To Compose this is an ordinary service that ends.
  migrate:
    image: plain:1
    restart: "no"
    x-skein: {hook: before}
    environment: [EVENT, RESEED, "STEPS=${STEPS}"]
    volumes: ["data:/data"]
    deploy: {placement: {constraints: [node.role==manager]}}
    command: [sh, -c, "busybox env >/data/migrate.env"]
volumes:
  data: {}
