FROM debian-health
WORKDIR /app
COPY . .
RUN ln -s /usr/lib/postgresql/*/bin /pg && mkdir -m 700 /data /uploads && chown app /data && mkdir www && echo hello >www/index.html
RUN printf '#!/bin/sh\r\nexec gunicorn shop\r\n' >entry.sh && chmod +x entry.sh
# Debian compiles its modules at installation; without this, each task would.
RUN SECRET_KEY=build python3 -c 'import gunicorn.app.wsgiapp, gunicorn.workers.gthread, django.db.backends.postgresql.base, shop'
USER app
ENV GUNICORN_CMD_ARGS="--bind=0.0.0.0:8000 --threads=16 --timeout=300"
CMD ["gunicorn", "shop"]
