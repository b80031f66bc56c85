import socket

from django.http import HttpResponse
from django.shortcuts import redirect
from django.urls import path

from shop.models import Upload


def upload(request):
    """Stores a file, and names the replica that did so."""
    Upload.objects.create(file=request.FILES["file"])
    return HttpResponse(socket.gethostname() + "\n")


def contents(request):
    """Reads the file of every row, and names the replica in a header."""
    files = [row.file.read() for row in Upload.objects.order_by("id")]
    return HttpResponse(files, headers={"Replica": socket.gethostname()})


def link(request, name):
    return redirect(Upload.objects.get(file=name).file.url)


urlpatterns = [
    path("upload", upload),
    path("contents", contents),
    path("link/<name>", link),
]
