"""The conformance driver (see clients/README.md). The first argument selects ``asyncio`` or ``threads``."""

import asyncio
import json
import sys
from base64 import b64decode, b64encode
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, ExitStack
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
    "connect": lambda _: {},
    "setToken": lambda _: {},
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


TOKENS: dict[str, str] = {}
"""What the token callback of each client returns."""


def options(client: str, request: Request) -> Request:
    """Converts the fields of a ``connect`` request to keyword arguments."""
    given: Request = {name: request[name] for name in ("endpoints", "tls", "token") if name in request}
    if request.keys() & {"caFile", "caPem", "serverName"}:
        given["tls"] = norikv.Tls(request.get("caFile"), request.get("caPem"), request.get("serverName"))
    if request.get("callback"):
        TOKENS[client] = request["token"]
        given["token"] = lambda: TOKENS[client]
    if "timeoutMs" in request:
        given["timeout"] = given["connect_timeout"] = request["timeoutMs"] / 1000
    return given


def with_threads(endpoints: list[str]) -> None:
    clients: dict[str, Client] = {}

    def do(id_: int, op: str, client: str = "", **request: Any) -> None:
        try:
            result = None
            if op == "connect":
                clients[client] = stack.enter_context(Client(**options(client, request)))
            elif op == "setToken":
                TOKENS[client] = request["token"]
            else:
                result = getattr(clients[client], "get_many" if op == "getMany" else op)(**arguments(request))
            respond(id_, ENCODERS[op](result))
        except Exception as error:
            respond(id_, failed(error))

    with ExitStack() as stack, ThreadPoolExecutor(THREADS) as threads:
        if endpoints:
            clients[""] = stack.enter_context(Client(endpoints))
        for line in sys.stdin:
            request = json.loads(line)
            threads.submit(do, request.pop("id"), **request)


async def with_asyncio(endpoints: list[str]) -> None:
    clients: dict[str, norikv.AsyncClient] = {}

    async def do(id_: int, op: str, client: str = "", **request: Any) -> None:
        try:
            result: Any = None
            if op == "connect":
                clients[client] = await stack.enter_async_context(norikv.connect(**options(client, request)))
            elif op == "setToken":
                TOKENS[client] = request["token"]
            elif op == "scan":
                result = [entry async for entry in clients[client].scan(**arguments(request))]
            else:
                method: Callable[..., Awaitable[Any]] = getattr(clients[client], "get_many" if op == "getMany" else op)
                result = await method(**arguments(request))
            respond(id_, ENCODERS[op](result))
        except Exception as error:
            respond(id_, failed(error))

    async with AsyncExitStack() as stack:
        if endpoints:
            clients[""] = await stack.enter_async_context(norikv.connect(endpoints))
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
        asyncio.run(with_asyncio(sys.argv[2:]))
