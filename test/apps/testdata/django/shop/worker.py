import hashlib
import signal
import sys
import time

import django
from django.apps import apps
from django.db import transaction

django.setup()
Order = apps.get_model("shop.Order")
signal.signal(signal.SIGTERM, lambda *_: sys.exit())
while True:
    with transaction.atomic():
        for order in Order.objects.select_for_update(skip_locked=True).filter(checksum=""):
            order.checksum = hashlib.sha256(order.content).hexdigest()
            order.save(update_fields=["checksum"])
    time.sleep(0.5)
