import os

from django.http import HttpResponse, JsonResponse
from django.urls import path

from shop.models import Order


def orders(request):
    if request.method == "GET":
        return JsonResponse(dict(Order.objects.values_list("id", "checksum")))
    order = Order.objects.create(content=request.body)
    order.refresh_from_db()
    return HttpResponse(bytes(order.content), headers={"X-Order": order.id, "X-Version": os.environ["VERSION"]})


urlpatterns = [path("orders", orders), path("health", lambda request: HttpResponse(Order.objects.exists()))]
