FROM celery:5
WORKDIR /app
# Debian compiles its modules at installation; without this, each container would.
RUN python3 -c 'import gunicorn.app.wsgiapp, django.core.wsgi, celery.bin.celery, celery.apps.worker, kombu.transport.redis' && \
    mkdir media && chown app media
COPY gallery.py .
USER app
