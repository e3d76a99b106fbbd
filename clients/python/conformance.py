"""The conformance driver (see clients/README.md). The first argument selects ``asyncio`` or ``threads``."""

import asyncio
import json
import sys
from base64 import b64decode, b64encode
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Optional, Union

import norikv
from norikv import Client, Deletion, Entry, NoriError, Version

Request = dict[str, Any]
THREADS = 16


def encode(value: bytes) -> str:
    return b64encode(value).decode()


def arguments(request: Request) -> Request:
    """Converts the fields of a request to keyword arguments."""
    given: Request = {}
    for name, value in request.items():
        if name in ("key", "value", "prefix", "start", "end"):
            given[name] = b64decode(value)
        elif name == "keys":
            given[name] = [b64decode(key) for key in value]
        elif name == "ifVersion":
            term, index = value.split(".")
            given["if_version"] = Version(int(term), int(index))
        elif name == "ifAbsent":
            given["if_absent"] = value
        elif name in ("ttlMs", "timeoutMs"):
            given[name[:-2]] = value / 1000
        elif name == "operations":
            given[name] = [operation(**each) for each in value]
        else:
            given[name] = value
    return given


def operation(op: str, **request: Any) -> Union[norikv.Put, norikv.Delete]:
    return (norikv.Put if op == "put" else norikv.Delete)(**arguments(request))


def written(result: Any) -> Request:
    if isinstance(result, Deletion):
        return {"deleted": result.deleted, "version": str(result.version)}
    return {"version": str(result)}


def found(entry: Optional[Entry]) -> Request:
    return {"value": None} if entry is None else {"value": encode(entry.value), "version": str(entry.version)}


ENCODERS: dict[str, Callable[[Any], Request]] = {
    "get": found,
    "getMany": lambda entries: {"values": [found(entry)["value"] for entry in entries]},
    "put": written,
    "delete": written,
    "batch": lambda results: {"results": [written(result) for result in results]},
    "scan": lambda entries: {"entries": [{"key": encode(entry.key), **found(entry)} for entry in entries]},
}


def failed(error: Exception) -> Request:
    if not isinstance(error, NoriError):
        return {"error": {"code": type(error).__name__, "message": str(error)}}
    current = {} if error.current is None else {"current": str(error.current)}
    return {"error": {"code": error.code, "message": error.message, **current}}


def respond(id_: int, result: Request) -> None:
    # One write call, so that the lines of different threads do not interleave.
    sys.stdout.write(json.dumps({"id": id_, **result}) + "\n")
    sys.stdout.flush()


def with_threads(endpoints: list[str]) -> None:
    def do(id_: int, op: str, **request: Any) -> None:
        try:
            result = getattr(db, "get_many" if op == "getMany" else op)(**arguments(request))
            respond(id_, ENCODERS[op](result))
        except Exception as error:
            respond(id_, failed(error))

    with Client(endpoints) as db, ThreadPoolExecutor(THREADS) as threads:
        for line in sys.stdin:
            request = json.loads(line)
            threads.submit(do, request.pop("id"), **request)


async def with_asyncio(endpoints: list[str]) -> None:
    async def do(id_: int, op: str, **request: Any) -> None:
        try:
            if op == "scan":
                result: Any = [entry async for entry in db.scan(**arguments(request))]
            else:
                method: Callable[..., Awaitable[Any]] = getattr(db, "get_many" if op == "getMany" else op)
                result = await method(**arguments(request))
            respond(id_, ENCODERS[op](result))
        except Exception as error:
            respond(id_, failed(error))

    async with norikv.connect(endpoints) as db:
        tasks = set()
        while line := await asyncio.get_running_loop().run_in_executor(None, sys.stdin.readline):
            request = json.loads(line)
            task = asyncio.create_task(do(request.pop("id"), **request))
            tasks.add(task)
            task.add_done_callback(tasks.discard)
        await asyncio.gather(*tasks)


if __name__ == "__main__":
    if sys.argv[1] == "threads":
        with_threads(sys.argv[2:])
    else:
        asyncio.run(with_asyncio(sys.argv[1:]))
