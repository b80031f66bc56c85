"""Django stores each upload, and a Celery worker puts a thumbnail beside it."""

import os
from pathlib import Path

from celery import Celery
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import path

EDITION = "first edition"
MEDIA = Path("/app/media")

settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], SECRET_KEY="test")
celery = Celery(broker=os.environ["CELERY_BROKER_URL"])


@celery.task
def make_thumbnail(name):
    upload = (MEDIA / name).read_text()
    (MEDIA / f"{name}.thumbnail").write_text(f"{upload}, scaled by the {EDITION}")


def gallery(request):
    if request.method == "POST":
        name = request.POST["name"]
        (MEDIA / name).write_text(name)
        make_thumbnail.delay(name)

    thumbnails = sorted(file.read_text() for file in MEDIA.glob("*.thumbnail"))
    return HttpResponse("\n".join([EDITION, *thumbnails]))


urlpatterns = [path("", gallery)]
application = get_wsgi_application()
