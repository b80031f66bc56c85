import os, pathlib, socket, threading, time

SECONDS = float(os.environ["REQUEST_SECONDS"])
PAGE = pathlib.Path("/page.html").read_bytes()

# These matter only with threads. A sync worker sees one request at a time.
pool = threading.Semaphore(int(os.environ["WORKERS"]))
open_pages = set()


def app(request, start):
    is_page = request["PATH_INFO"] == "/"
    if is_page:
        open_pages.add(id(request))
    open_on_arrival = len(open_pages)

    with pool:
        while request["wsgi.input"].read(1 << 16):
            pass
        if is_page:
            time.sleep(SECONDS)
        elif request["PATH_INFO"].startswith("/api/"):
            time.sleep(SECONDS / 3)
    open_pages.discard(id(request))

    address = "%s:%d" % request["gunicorn.socket"].getsockname()
    kind, body = ("text/html", PAGE) if is_page else ("text/plain", address.encode())
    start("200 OK", [
        ("Content-Type", kind),
        ("Content-Length", str(len(body))),
        ("X-Task", socket.gethostname()),
        ("X-Open", str(open_on_arrival)),
    ])
    return [body]
