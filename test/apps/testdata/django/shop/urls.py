import os
import random

from django.http import HttpResponse, JsonResponse
from django.urls import path

from shop.models import Order


def orders(request):
    if request.method == "GET":
        return JsonResponse(dict(Order.objects.values_list("id", "checksum")))
    order = Order.objects.create(content=request.body)
    order.refresh_from_db()
    return HttpResponse(bytes(order.content), headers={"X-Order": order.id, "X-Version": os.environ["VERSION"]})


def front_page(request):
    """Fails now and then by chance, and always if COLUMN names none."""
    if random.random() < float(os.environ.get("ERROR_RATE", 0)):
        return HttpResponse("background error", status=500)
    list(Order.objects.values_list(os.environ.get("COLUMN", "id"))[:1])
    return HttpResponse(os.environ["VERSION"])


urlpatterns = [path("", front_page), path("orders", orders), path("health", lambda request: HttpResponse(Order.objects.exists()))]
