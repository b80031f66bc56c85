import os
import random
from pathlib import Path

from django.http import HttpResponse, JsonResponse
from django.urls import path

from shop.models import Order


def orders(request):
    if request.method == "GET":
        return JsonResponse(dict(Order.objects.values_list("id", "checksum")))
    order = Order.objects.create(content=request.body)
    order.refresh_from_db()
    return HttpResponse(bytes(order.content), headers={"X-Order": order.id, "X-Version": os.environ["VERSION"]})


def handler500(request):
    return HttpResponse("server error", status=500, headers={"X-Version": os.environ["VERSION"]})


def front_page(request):
    """Fails now and then by chance, and always if COLUMN names none."""
    if random.random() < float(os.environ.get("ERROR_RATE", 0)):
        return handler500(request)
    list(Order.objects.values_list(os.environ.get("COLUMN", "id"))[:1])
    return HttpResponse(os.environ["VERSION"])


def state(request):
    """Shows what this process was given, and the rows of the database that it reaches."""
    return JsonResponse({
        "Version": os.environ["VERSION"],
        "StripeKey": os.environ.get("STRIPE_KEY"),
        "Banner": os.environ.get("BANNER"),
        "MailToken": Path("/run/secrets/mail_token").read_text(),
        "Orders": [bytes(order.content).decode() for order in Order.objects.order_by("id")],
    })


urlpatterns = [
    path("", front_page),
    path("feed", handler500),
    path("orders", orders),
    path("state", state),
    path("health", lambda request: HttpResponse(Order.objects.exists())),
]
