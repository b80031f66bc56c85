# The images are Debian's packages alone, so the app is in the environment. A guest in QEMU has no time for builds.
x-gunicorn: &gunicorn
  image: debian-python
  command:
    - sh
    - -ec
    - |
      echo "$$APP" >/tmp/app.py
      [ "$$CACHE_MB" = 0 ] || fallocate -l "$${CACHE_MB}M" /tmp/cache
      exec gunicorn --chdir /tmp --bind :8000 --workers 2 --timeout 300 app:serve
x-environment: &environment
  PATH: /bin:/usr/bin
  RELEASE: ${RELEASE:-1}
  WORKER_MB: ${WORKER_MB:-45}
  CACHE_MB: ${CACHE_MB:-0}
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
    healthcheck: {test: [CMD, pg_isready, -h, 127.0.0.1, -U, app, -d, postgres], start_period: 10m, start_interval: 2s}
    deploy:
      placement: {constraints: ["node.role==${DB_ROLE:-manager}"]}
  web:
    <<: *gunicorn
    profiles: [shop]
    environment: *environment
    routes: ["shop.test:8000"]
    depends_on: {db: {condition: service_healthy}}
    deploy:
      placement: {constraints: [node.role==manager]}
      update_config: {order: start-first}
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
volumes:
  pg: {}
