"""A worker that keeps trying to reach its broker, as Celery does."""
import sys
import time

import redis

while True:
    try:
        print(redis.Redis(sys.argv[1]).blpop("jobs", 5) or "queue is EMPTY", flush=True)
    except redis.ConnectionError as error:
        print("Cannot connect to the broker:", error, flush=True)
        time.sleep(5)
