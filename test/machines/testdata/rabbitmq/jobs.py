"""Puts jobs into a durable queue, and lists those that wait there."""

import os
from urllib.parse import parse_qs

from kombu import Connection, Queue


def application(request, start_response):
    with Connection(os.environ["BROKER_URL"], transport_options={"confirm_publish": True}) as broker:
        queue = Queue("jobs", durable=True, channel=broker.channel())
        queue.declare()

        if request["REQUEST_METHOD"] == "POST":
            form = parse_qs(request["wsgi.input"].read().decode())
            broker.Producer().publish(form["name"][0], routing_key="jobs", delivery_mode="persistent")

        # No message is acknowledged, so all return to the queue when the connection closes.
        jobs = sorted(message.payload for message in iter(queue.get, None))

    start_response("200 OK", [])
    return ["\n".join(["first edition", *jobs]).encode()]
