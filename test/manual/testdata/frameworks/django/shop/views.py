import socket

from django.core.files.storage import default_storage
from django.http import HttpResponse, HttpResponseForbidden
from django.shortcuts import redirect, render
from django.urls import path
from django.views.decorators.csrf import csrf_exempt

from . import checkout, tasks


def replica_says(text):
    return HttpResponse(f"{socket.gethostname()} {text}\n")


def front_page(request):
    request.session["has_cart"] = True
    return render(request, "front.html")


def order(request):
    if not request.session.pop("has_cart", False):
        return HttpResponseForbidden("the session is lost")
    checkout.place_order()
    return replica_says("ordered")


def client(request):
    return replica_says(f"{request.META['REMOTE_ADDR']} {request.scheme} {request.user}")


@csrf_exempt
def upload(request):
    file = request.FILES["file"]
    return replica_says(default_storage.save(file.name, file))


def download(request, name):
    with default_storage.open(name) as file:
        return replica_says(file.read().decode().strip())


def link(request, name):
    return redirect(default_storage.url(name))


def long_job(request):
    tasks.outlast_shutdown.delay()
    return replica_says("queued")


urlpatterns = [
    path("", front_page),
    path("order", order),
    path("client", client),
    path("upload", upload),
    path("uploads/<name>", download),
    path("links/<name>", link),
    path("long-job", long_job),
]
