"""A Django site in one file. Its variables plant the faults of health_test.go."""
import itertools
import os
import time

import redis
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.db import connection
from django.http import HttpResponse
from django.urls import path

env = os.environ.get
settings.configure(
    SECRET_KEY=os.environ["SECRET_KEY"],
    ALLOWED_HOSTS=[env("ALLOWED_HOST", "*")],
    SECURE_SSL_REDIRECT=bool(env("SSL_REDIRECT")),
    MIDDLEWARE=["django.middleware.security.SecurityMiddleware", "django.middleware.common.CommonMiddleware"],
    ROOT_URLCONF=__name__,
    USE_I18N=False,
    DATABASES={"default": {
        "ENGINE": "django.db.backends.postgresql",
        "NAME": "postgres",
        "HOST": env("DB_HOST", "data_postgres"),
        "USER": env("DB_USER", "shop"),
        "PASSWORD": env("DB_PASSWORD", "right-password"),
        "CONN_MAX_AGE": 600,
    }},
    LOGGING={
        "version": 1,
        "disable_existing_loggers": False,
        "handlers": {"stderr": {"class": "logging.StreamHandler"}},
        "root": {"handlers": ["stderr"]},
    },
)
visits = itertools.count(1)


def front(request):
    if env("LOGIN"):
        return HttpResponse(status=401)
    visit = next(visits)
    if env("UPLOADS") and visit % 8 == 0:
        open("/uploads/photo", "w").close()
    if env("HUNGRY") and visit % 15 == 0:
        return HttpResponse(len(b"x" * (200 << 20)))
    redis.Redis(env("CACHE", "data_redis")).incr("visits")
    with connection.cursor() as cursor:
        cursor.execute("select count(*) from " + env("TABLE", "orders"))
        return HttpResponse(cursor.fetchone()[0])


def poll(request):
    time.sleep(float(request.GET["seconds"]))
    return HttpResponse("no news")


urlpatterns = [path("", front), path("poll", poll)]
application = get_wsgi_application()
