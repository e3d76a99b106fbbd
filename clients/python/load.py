"""The benchmarks' load generator. bench/src/sdks/generators.mjs has its protocol.

One caller blocks, and several are asyncio tasks. etcd gets bare grpcio calls, on which its gRPC clients are built.
"""

import asyncio
import os
import random
import sys
import time
from typing import Any

import grpc
from google.protobuf import descriptor_pb2, message_factory

import norikv


class Etcd:
    """``get`` and ``put`` on a blocking or an asyncio channel."""

    def __init__(self, channel: Any) -> None:
        file = descriptor_pb2.FileDescriptorProto(name="etcd.proto")
        request, response = (file.message_type.add(name=name).field for name in ("Request", "Response"))
        request.add(name="key", number=1, type="TYPE_BYTES", label="LABEL_OPTIONAL")
        request.add(name="value", number=2, type="TYPE_BYTES", label="LABEL_OPTIONAL")
        response.add(name="kvs", number=2, type="TYPE_BYTES", label="LABEL_REPEATED")
        messages = message_factory.GetMessages([file])
        self._request = messages["Request"]
        encode, decode = self._request.SerializeToString, messages["Response"].FromString
        self._range = channel.unary_unary("/etcdserverpb.KV/Range", encode, lambda data: decode(data).kvs[0])
        self._put = channel.unary_unary("/etcdserverpb.KV/Put", encode, decode)

    def get(self, key: bytes) -> Any:
        return self._range(self._request(key=key))

    def put(self, key: bytes, value: bytes) -> Any:
        return self._put(self._request(key=key, value=value))


endpoints, (callers, key_count, value_bytes) = sys.argv[1], map(int, sys.argv[2:5])
is_etcd = sys.argv[5] == "etcd"
keys = [b"bench:%d" % index for index in range(key_count)]
values = [os.urandom(value_bytes) for _ in range(4096)]


def call(db: Any, operation: str) -> Any:
    key = random.choice(keys)
    return db.get(key) if operation == "get" else db.put(key, random.choice(values))


def count(result: Any) -> int:
    if result is None:
        sys.exit("a key is missing")
    return 1


def repeat(db: Any, operation: str, end: float) -> int:
    done = 0
    while time.monotonic() < end:
        done += count(call(db, operation))
    return done


async def repeat_in_tasks(db: Any, operation: str, end: float) -> int:
    async def task() -> int:
        done = 0
        while time.monotonic() < end:
            done += count(await call(db, operation))
        return done

    return sum(await asyncio.gather(*(task() for _ in range(callers))))


def main() -> None:
    asyncio.set_event_loop(loop := asyncio.new_event_loop())
    if is_etcd:
        db: Any = Etcd((grpc if callers == 1 else grpc.aio).insecure_channel(endpoints))
    else:
        db = (norikv.Client if callers == 1 else norikv.AsyncClient)(endpoints)
    for line in sys.stdin:
        (operation, ms), start = line.split(), time.monotonic()
        job = db, operation, start + int(ms) / 1000
        done = repeat(*job) if callers == 1 else loop.run_until_complete(repeat_in_tasks(*job))
        print(done / (time.monotonic() - start), flush=True)


main()
