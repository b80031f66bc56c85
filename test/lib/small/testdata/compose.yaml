# The images are Debian's packages alone, so the app is in the environment. A guest in QEMU has no time for builds.
x-gunicorn: &gunicorn
  image: debian-python
  command:
    - sh
    - -ec
    - |
      echo "$$APP" >/tmp/app.py
      [ "$$CACHE_MB" = 0 ] || fallocate -l "$${CACHE_MB}M" /tmp/cache
      serve='gunicorn --chdir /tmp --bind :8000 --workers 2 --timeout 300 app:serve'
      [ -n "$$HOG_AFTER" ] || exec $$serve
      $$serve &
      eval "$$HOG_AFTER"
      exec python3 -c "$$HOG" "$$HOG_RATE"
# dd fills its buffer, and then waits for a reader that never comes.
x-holds-memory: &holds-memory
  image: debian-python
  init: true
  command: [/bin/sh, -c, "mkfifo /tmp/f; exec dd if=/dev/zero bs=$${MB}M count=1 1<>/tmp/f"]
x-one-of-five: &one-of-five
  <<: *holds-memory
  profiles: [five]
  environment: {MB: 165}
x-hog: &hog
  image: debian-python
  command: [/usr/bin/python3, -c, "${HOG}", "${HOG_RATE:-}"]
  deploy:
    restart_policy: {condition: none}
x-environment: &environment
  PATH: /bin:/usr/bin
  RELEASE: ${RELEASE:-1}
  WORKER_MB: ${WORKER_MB:-45}
  CACHE_MB: ${CACHE_MB:-0}
  HOG: ${HOG}
  HOG_AFTER: ${HOG_AFTER:-}
  HOG_RATE: ${HOG_RATE:-}
  APP: |
    import contextlib, os, psycopg2

    heap = b"x" * (int(os.environ["WORKER_MB"]) << 20)

    def serve(request, respond):
        with contextlib.closing(psycopg2.connect("host=db user=app dbname=postgres connect_timeout=20")) as db:
            db.cursor().execute("select 1")
        respond("200 OK", [])
        return [b"ok"]

services:
  db:
    profiles: [shop]
    image: debian-postgres
    environment: {PATH: "/bin:/usr/bin:/usr/lib/postgresql/15/bin", PGDATA: /data/pg}
    command:
      - sh
      - -ec
      - |
        chown app /data
        [ -f /data/pg/PG_VERSION ] || su -p app -c '/usr/lib/postgresql/15/bin/initdb --no-sync -A trust && echo host all all all trust >>/data/pg/pg_hba.conf'
        exec start-stop-daemon -S -n none -c app -x /usr/lib/postgresql/15/bin/postgres -- -h '*' -k /tmp -c jit=off -c shared_buffers=${DB_MB}MB 2>>/data/log
    stop_signal: SIGINT
    volumes: ["pg:/data"]
    healthcheck:
      test: [CMD, pg_isready, -h, 127.0.0.1, -U, app, -d, postgres]
      interval: ${CHECK_EVERY:-30s}
      timeout: ${CHECK_EVERY:-30s}
      retries: ${CHECK_RETRIES:-3}
      start_period: 10m
      start_interval: 2s
    deploy:
      placement: {constraints: ["node.role==${DB_ROLE}"]}
  web:
    <<: *gunicorn
    profiles: [shop]
    environment: *environment
    routes: ["shop.test:8000"]
    depends_on: {db: {condition: service_healthy}}
    deploy:
      placement: {constraints: [node.role==manager]}
      replicas: ${REPLICAS:-1}
      update_config: {order: "${ORDER:-start-first}", delay: "${DELAY:-0s}"}
  queue:
    <<: *holds-memory
    profiles: [shop]
    environment: {MB: 15}
    deploy:
      replicas: ${QUEUE_WORKERS:-0}
      placement: {constraints: ["node.role==${QUEUE_ROLE:-manager}"]}
  large:
    <<: *holds-memory
    profiles: [large]
    environment: {MB: "${LARGE_MB:-}"}
    deploy:
      placement: {constraints: ["node.role==${LARGE_ROLE:-manager}"]}
  a: *one-of-five
  b: *one-of-five
  c: *one-of-five
  d: *one-of-five
  e: *one-of-five
  hog:
    <<: *hog
    profiles: [hog]
  store:
    <<: *hog
    profiles: [store]
    volumes: ["files:/data"]
  worker:
    profiles: [jobs]
    image: debian-python
    command:
      - /usr/bin/python3
      - -c
      - |
        import signal, time
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
        heap = b"x" * (150 << 20)
        signal.sigwait([signal.SIGTERM])
        time.sleep(7) # It finishes its job.
    environment: {RELEASE: "${RELEASE:-1}"}
    deploy: {replicas: 2}
  blog:
    <<: *gunicorn
    profiles: [blog]
    environment: *environment
  leak:
    profiles: [leak]
    image: debian-python
    command:
      - /usr/bin/python3
      - -c
      - |
        import time
        kept = []
        while True:
            kept.append(b"x" * (4 << 20))
            time.sleep(0.1)
    deploy:
      restart_policy: {condition: none} # Each run is a shortage of its own, and the case counts the price of one.
volumes:
  pg: {}
  files: {}
