# Every key that a stack honours. TestEveryKeyIsDecided wants each to change the result.
services:
  inline:
    build: {dockerfile_inline: FROM scratch}
    pull_policy: missing
    depends_on: {built: {condition: service_healthy}}
  built:
    build:
      context: web
      dockerfile: Otherfile
      additional_contexts: {base: "docker-image://base"}
      args: {A: b}
      cache_from: [cache]
      cache_to: [type=inline]
      extra_hosts: [db=10.0.0.1]
      labels: {a: b}
      network: none
      no_cache: true
      no_cache_filter: [test]
      platforms: [linux/arm64]
      provenance: mode=max
      pull: true
      sbom: "true"
      secrets: [{source: variable, target: token}]
      shm_size: 1m
      ssh: [default]
      tags: ["web:1"]
      target: final
      ulimits: {nofile: {soft: 10, hard: 20}}
  plain:
    image: app
    annotations: {note: "it's here"}
    blkio_config:
      weight: 300
      weight_device: [{path: /dev/sda, weight: 400}]
      device_read_bps: &rate [{path: /dev/sda, rate: 1000}]
      device_read_iops: *rate
      device_write_bps: *rate
      device_write_iops: *rate
    cap_add: [NET_ADMIN]
    cap_drop: [MKNOD]
    cgroup: host
    cgroup_parent: apps
    command: serve
    configs: [&file {source: inline, target: /etc/a, uid: "1", gid: "2", mode: 0o400}]
    secrets: [{<<: *file, source: variable, target: b}]
    cpu_period: 1000
    cpu_quota: 2000
    cpu_rt_period: 3000
    cpu_rt_runtime: 400
    cpu_shares: 512
    cpus: 0.1
    cpuset: "0"
    credential_spec: {config: a, file: b, registry: c}
    device_cgroup_rules: ["c 1:3 r"]
    devices: ["/dev/zero:/dev/mine:r", vendor.example/gpu=0]
    dns: [192.0.2.1]
    dns_opt: [use-vc]
    dns_search: [a.example]
    domainname: b.example
    entrypoint: /app
    environment: {A: b}
    expose: [81]
    extra_hosts: [db=192.0.2.2]
    gpus: &gpus [{driver: nvidia, count: 2, capabilities: [gpu, compute]}, {device_ids: ["0", "1"], capabilities: [gpu]}]
    group_add: [audio]
    healthcheck: {test: ok, interval: 1s, timeout: 2s, retries: 3, start_period: 4s, start_interval: 5s}
    hostname: box
    init: true
    ipc: host
    isolation: default
    labels: {skein.run: --cpuset-mems 0}
    links: ["swarm:other"]
    logging: {driver: local, options: {max-size: 1m}}
    mem_limit: 64m
    mem_reservation: 32m
    mem_swappiness: 10
    memswap_limit: 96m
    networks: {default: {aliases: [www], driver_opts: {a: b}}, shared: }
    oom_kill_disable: true
    oom_score_adj: 5
    pid: host
    pids_limit: 50
    platform: linux/arm64/v8
    ports: [{name: web, target: 80, published: "8080", protocol: udp, mode: host, host_ip: 127.0.0.1}]
    privileged: true
    read_only: true
    restart: on-failure:3
    runtime: runc
    scale: 2
    security_opt: ["no-new-privileges:true", "seccomp:unconfined", apparmor=mine]
    shm_size: 3m
    stdin_open: true
    stop_grace_period: 1s
    stop_signal: SIGINT
    storage_opt: {size: 1g}
    sysctls: {net.core.somaxconn: 9}
    tmpfs: ["/run:size=1m,exec"]
    tty: true
    ulimits: {nproc: 10, nofile: {soft: 20, hard: 30}}
    user: ann
    userns_mode: host
    uts: host
    volumes:
      - {type: volume, source: data, target: /a, read_only: true, consistency: cached, volume: {nocopy: true, subpath: x, labels: {c: d}}}
      - {type: bind, source: /srv, target: /b, bind: {propagation: rslave, create_host_path: true, recursive: disabled}}
      - {type: tmpfs, target: /c, tmpfs: {size: 1m, mode: 0o700}}
      - {type: image, source: tools, target: /d, image: {subpath: bin}}
      - shared:/e
    volumes_from: ["container:backup"]
    working_dir: /srv
  swarm:
    image: app
    healthcheck: {disable: true}
    deploy:
      mode: replicated-job
      replicas: 2
      endpoint_mode: dnsrr
      labels: {a: b}
      update_config: &update {parallelism: 2, delay: 1s, failure_action: continue, monitor: 2s, max_failure_ratio: 0.5, order: start-first}
      rollback_config: *update
      restart_policy: {condition: none, delay: 1s, max_attempts: 2, window: 3s}
      placement: {constraints: [node.role==worker], preferences: [{spread: node.id}], max_replicas_per_node: 1}
      resources:
        limits: {cpus: 2, memory: 1g, pids: 9}
        reservations: {cpus: 1, memory: 8m, devices: *gpus, generic_resources: [{discrete_resource_spec: {kind: ssd, value: 1}}]}
  host: {image: app, network_mode: host}
networks:
  default:
    name: mine
    driver: overlay
    driver_opts: {encrypted: ""}
    internal: true
    attachable: true
    enable_ipv4: true
    enable_ipv6: true
    labels: {a: b}
    ipam: {driver: default, options: {a: b}, config: [{subnet: 10.9.0.0/24, gateway: 10.9.0.1, ip_range: 10.9.0.0/25, aux_addresses: {a: 10.9.0.2}}]}
  shared: {external: true}
volumes:
  data: {driver: local, driver_opts: {size: 1g}, labels: {a: b}}
  shared: {external: true}
secrets:
  variable: {environment: KEY}
  unset: {environment: UNSET}
  file: {file: all.yml, labels: {a: b}, template_driver: golang}
  vault: {environment: KEY, driver: vault, driver_opts: {a: b}}
  shared: {external: true}
configs:
  inline: {content: text}
  unset: {environment: UNSET}
  file: {file: all.yml, labels: {a: b}, template_driver: golang}
  shared: {external: true}
