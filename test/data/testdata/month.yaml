# Each way in which a Compose file can hold data. Every service has a row in monthServices.
x-app: &app
  image: plain:${RELEASE}
  init: true
  restart: always
  command: [sleep, "99999"]
  environment: {EDITION: "${EDITION}"}
  deploy: &deploy
    placement: {constraints: [node.role==worker]}
    update_config: {monitor: 1s, parallelism: 0}
services:
  named: {<<: *app, volumes: ["named:/data"]}
  external: {<<: *app, volumes: ["external:/data"]}
  declared: {<<: *app, image: "declares:${RELEASE}"}
  anonymous: {<<: *app, volumes: [/data]}
  named-later: {<<: *app, volumes: ["${LATER}"]}
  folder: {<<: *app, volumes: ["./data:/data"]}
  tracked: {<<: *app, volumes: ["./site:/data"]}
  file: {<<: *app, volumes: ["./app.db:/data/journal"]}
  absolute: {<<: *app, volumes: ["${SRV}/media:/data"]}

  volume-replicas: {<<: *app, volumes: ["shared:/data"], deploy: {<<: *deploy, replicas: 2}}
  volume-sharer: {<<: *app, volumes: ["shared:/data"]}
  folder-writer: {<<: *app, volumes: ["./uploads:/data"]}
  folder-reader: {<<: *app, volumes: ["./uploads:/data:ro"]}

  unwritten-declared: {<<: *app, image: "declares:${RELEASE}"}
  unwritten-tracked: {<<: *app, volumes: ["./config:/data"]}
  unwritten-file: {<<: *app, volumes: ["./app.conf:/data/app.conf"]}

  redis: {<<: *app, image: "redis:7"}
  cache: {<<: *app, volumes: [/var/cache/app]}
  anonymous-replicas: {<<: *app, image: "declares:${RELEASE}", deploy: {<<: *deploy, replicas: 2}}
volumes:
  named: {}
  shared: {}
  later: {}
  external: {external: true, name: made-by-hand}
