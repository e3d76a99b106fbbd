"""Service discovery: ``discovery.py NAME URL`` registers an instance, and ``discovery.py`` follows all of them."""

import contextlib
import os
import sys
import time

import norikv

PREFIX = "services:api:"
TTL = int(os.environ.get("TTL_MS", "10000")) / 1000


def register(db: norikv.Client, name: str, url: str) -> None:
    while True:
        try:
            db.put(PREFIX + name, url, ttl=TTL)
        except norikv.NoriError as error:
            print(error, file=sys.stderr)
        time.sleep(TTL / 3)


def follow(db: norikv.Client) -> None:
    services, shown = {}, None
    for batch in db.watch(prefix=PREFIX, initial=True):
        if batch.reset:
            services.clear()
        for change in batch.changes:
            name = change.key.decode().removeprefix(PREFIX)
            if change.kind == "put":
                services[name] = change.text
            elif change.kind == "delete":
                services.pop(name, None)
        if batch.synced and services != shown:
            print(shown := services.copy(), flush=True)


if len(sys.argv) not in (1, 3):
    sys.exit("Usage: discovery.py [NAME URL]")
with norikv.Client(os.environ.get("NORIKV_ENDPOINTS", "127.0.0.1:7447")) as client:
    if len(sys.argv) == 3:
        register(client, *sys.argv[1:])
    else:
        while True:
            with contextlib.suppress(norikv.CompactedError):
                follow(client)
