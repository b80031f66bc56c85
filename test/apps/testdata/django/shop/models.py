from django.db import models


class Order(models.Model):
    content = models.BinaryField()
    checksum = models.CharField(max_length=64, default="", db_index=True)  # the worker fills it in
