FROM debian-python
WORKDIR /app
COPY shop shop
ENV DJANGO_SETTINGS_MODULE=shop.settings
# Debian compiles its modules at installation; without this, each task would.
RUN python3 -c 'import gunicorn.app.wsgiapp, gunicorn.workers.gthread, django.core.management.commands.migrate, shop.wsgi, shop.urls'
USER app
EXPOSE 8000
HEALTHCHECK --start-period=5m --start-interval=1s CMD wget -qO- http://127.0.0.1:8000/health
CMD ["gunicorn", "--bind=0.0.0.0:8000", "--threads=4", "--timeout=300", "shop.wsgi"]
ARG VERSION
ENV VERSION=$VERSION
