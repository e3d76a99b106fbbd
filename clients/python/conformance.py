"""The conformance driver (see clients/README.md). The first argument selects ``asyncio`` or ``threads``."""

import asyncio
import inspect
import json
import math
import re
import sys
import threading
import traceback
from base64 import b64decode, b64encode
from collections.abc import Callable
from concurrent.futures import CancelledError, ThreadPoolExecutor
from contextlib import AbstractContextManager, AsyncExitStack, ExitStack, nullcontext
from datetime import datetime, timedelta, timezone
from typing import Any

import norikv
import norikv.keys
from norikv import Client, Deletion, Entry, NoriError

Request = dict[str, Any]
THREADS = 64
WAITING_OPS = ("watchNext", "lock", "lockLost")
"""These may never end, so they occupy no pooled thread and do not delay the exit."""
OUTPUT = threading.Lock()
DRIVER_FIELDS = ("action", "catch", "direct", "fail", "json", "name", "op", "outside", "try", "type", "versionsOf")


def encode(value: bytes) -> str:
    return b64encode(value).decode()


def snake_case(name: str) -> str:
    return re.sub("[A-Z]", lambda match: f"_{match[0].lower()}", name)


def arguments(request: Request) -> Request:
    """Converts the fields of a request to keyword arguments."""
    given: Request = {}
    for name, value in request.items():
        if value is None:
            continue
        if name in ("key", "value", "prefix", "start", "end"):
            given[name] = b64decode(value)
        elif name == "after":
            given["start_after"] = b64decode(value)
        elif name in ("keys", "prefixes", "reads"):
            given[name] = [b64decode(key) for key in value]
        elif name in ("by", "min", "max"):
            given[name] = int(value)
        elif name.endswith("Ms"):
            given[snake_case(name[:-2])] = value / 1000
        elif name in ("operations", "writes"):
            given[name] = [operation(each) for each in value]
        elif name == "checks":
            given[name] = [norikv.Check(**arguments(each)) for each in value]
        elif name not in DRIVER_FIELDS:
            given[snake_case(name)] = value
    return given


class CallbackError(Exception):
    """Raised by the function of an ``update`` or ``transact`` with ``fail``."""


WATCHES: dict[str, Any] = {}
"""Each watch, or the error with which the SDK refused it."""
LOCKS: dict[str, Any] = {}


def invoke(db: Any, op: str, request: Request) -> Any:
    """Returns the SDK's result, which for the asyncio client may be awaitable."""

    def increment(entry: Entry | None) -> Any:
        if "action" in request:
            return norikv.UpdateAction(request["action"])
        if request.get("fail"):
            raise CallbackError("the function failed")
        return str(1 if entry is None else int(entry.value) + 1)

    async def increment_after_call(entry: Entry | None) -> Any:
        if "outside" in request:
            with db.outside():
                await execute(db, request["outside"])
        if "direct" in request:
            await execute(db, request["direct"])
        return increment(entry)

    if op == "update" and request.keys() & {"outside", "direct"}:
        return db.update(function=lambda entry: adapted(db, increment_after_call(entry)), **arguments(request))
    if op in JSON_OPS:
        return adapted(db, JSON_OPS[op](db, **arguments(request | {"timeoutMs": None})))
    if op in ("snapshot", "transact"):
        return Steps(db, request).start(op)
    if op == "keyFormat":
        return key_format(db, request)
    if op == "putJson":
        return db.put_json(value=request["json"], **arguments(request))
    if op == "check":
        return db.check(norikv.Check(**arguments(request)))
    if op == "fail":
        raise CallbackError("the function failed")
    if op == "watchOpen":
        try:
            WATCHES[request["name"]] = db.watch(**arguments(request))
        except NoriError as error:
            WATCHES[request["name"]] = error
        return None
    if op == "lockWrite":
        return db.txn(checks=[LOCKS[request["name"]].check], writes=[norikv.Put(**arguments(request))])
    defaults: Request = {"function": increment} if op == "update" else {"ttl": None} if op == "touch" else {}
    return getattr(db, "try_lock" if request.get("try") else snake_case(op))(**defaults | arguments(request))


async def execute(db: Any, request: Request) -> None:
    """Executes a request inside a function, and raises its error."""
    op = request["op"]
    if op == "watchOpen":
        WATCHES[request["name"]] = db.watch(**arguments(request))
    elif op == "transact":
        await Steps(db, request).commit()
    else:
        succeeded(op, request, await resolved(invoke(db, op, request)))


def key_format(db: Any, request: Request) -> Any:
    layout = request["layout"]
    keys = norikv.keys.KeyFormat(*(getattr(norikv.keys, e[1:-1].upper()) if e[0] == "<" else e for e in layout))
    epoch = datetime(1970, 1, 1, 2, tzinfo=timezone(timedelta(hours=2)))
    kinds = {
        "<integer>": int,
        "<int64>": int,
        "<float>": float,
        "<date>": lambda ms: epoch + timedelta(milliseconds=int(ms)),
    }
    converters = [kinds.get(each, str) for each in layout if each[0] == "<"]
    values = [convert(part) for convert, part in zip(converters, request.get("parts", ()))]
    if "bounds" not in request:
        return keys.key(*(keys.parse(request["text"]) if "text" in request else values))
    bounds = {name.replace("from", "from_"): converters[len(values)](part) for name, part in request["bounds"].items()}
    return (db.delete_range if request.get("delete") else db.count)(**keys.range(*values, **bounds))


async def resolved(result: Any) -> Any:
    if inspect.isasyncgen(result):
        return [entry async for entry in result]
    if inspect.isgenerator(result):
        return list(result)
    return await result if inspect.isawaitable(result) else result


def run_blocking(coroutine: Any) -> Any:
    """Runs a coroutine that uses the blocking client, and so never suspends."""
    try:
        coroutine.send(None)
    except StopIteration as end:
        return end.value


def adapted(db: Any, coroutine: Any) -> Any:
    return run_blocking(coroutine) if isinstance(db, Client) else coroutine


async def set_json(db: Any, key: bytes, field: str, to: Any, via: str) -> None:
    def changed(record: Request) -> Request:
        return record | {field: [1, math.nan] if to == "nan" else to}

    async def rewrite(target: Any) -> None:
        await resolved(target.put_json(key, changed(await resolved(target.get_json(key)))))

    if via == "update":
        await resolved(db.update_json(key, changed))
    else:
        await resolved(db.transact(lambda tx: adapted(db, rewrite(tx))) if via == "transact" else rewrite(db))


async def scan_json(db: Any, prefix: bytes) -> list[Any]:
    return [entry.json() for entry in await resolved(db.scan(prefix=prefix))]


async def watch_json(db: Any, prefix: bytes) -> list[Any]:
    watch, changes = db.watch(prefix=prefix, initial=True), []
    try:
        while True:
            batch = await resolved(next_of(watch))
            changes += batch.changes
            if batch.synced:
                return [change.json() for change in sorted(changes, key=lambda change: change.key)]
    finally:
        await resolved(watch.close())


JSON_OPS: dict[str, Callable[..., Any]] = {"setJson": set_json, "scanJson": scan_json, "watchJson": watch_json}


class Steps:
    """A ``snapshot`` or ``transact`` request (see clients/views.md)."""

    def __init__(self, db: Any, request: Request) -> None:
        self.db = db
        self.options = arguments(request)
        self.steps = self.options.pop("steps")
        self.runs = 0
        self.versions_of = request.get("versionsOf")

    def start(self, op: str) -> Any:
        return adapted(self.db, self.snapshot() if op == "snapshot" else self.transact())

    async def snapshot(self) -> Request:
        snapshot = await resolved(self.db.snapshot(**self.options))
        try:
            return {"results": await self.run(snapshot)}
        finally:
            await resolved(snapshot.close())

    async def commit(self) -> Any:
        options = self.options | {"with_versions": self.versions_of is not None}
        return await resolved(self.db.transact(lambda tx: adapted(self.db, self.run(tx)), **options))

    async def transact(self) -> Request:
        try:
            results = await self.commit()
            if self.versions_of is None:
                return {"results": results, "runs": self.runs}
            versions = [results.versions.get(b64decode(key)) for key in self.versions_of]
            return {"results": results.result, "runs": self.runs, "versions": [each and str(each) for each in versions]}
        except Exception as error:
            return {"error": failed(error)["error"] | {"runs": self.runs}}

    async def run(self, view: Any) -> list[Request]:
        self.runs += 1
        results = []
        for step in self.steps:
            try:
                results.append(await self.step(view, step["op"], step))
            except Exception as error:
                if not step.get("catch"):
                    raise
                results.append({"caught": failed(error)["error"]["code"]})
        return results

    async def step(self, view: Any, op: str, step: Request) -> Request:
        if op == "outside":
            if self.runs in step.get("inRuns", [1]) or step.get("always"):
                with self.db.outside():
                    await execute(self.db, step["request"])
        elif op == "client":
            await execute(self.db, step["request"])
        elif op == "add":
            key = b64decode(step["key"])
            view.put_json(key, await resolved(view.get_json(key, 0)) + int(step["by"]))
        elif op == "number":
            key = b64decode(step["key"]).decode()
            number = await resolved(view.increment(key))
            if step["as"] == "json":
                view.put_json(f"{key}:record", {"id": number})
            else:
                view.put(f"{key}:{number}", "")
        else:
            result = await resolved(invoke(view, op, step))
            if op in ("get", "getMany", "scan", "page", "count"):
                return ENCODERS[op](result)
        return {}


def next_of(watch: Any) -> Any:
    return next(watch) if isinstance(watch, norikv.Watch) else watch.__anext__()


def next_batch(name: str) -> Any:
    if isinstance(watch := WATCHES[name], NoriError):
        raise watch
    return next_of(watch)


HANDLE_OPS: dict[str, Callable[[str], Any]] = {
    "watchNext": next_batch,
    "watchClose": lambda name: None if isinstance(WATCHES[name], NoriError) else WATCHES[name].close(),
    "lockLost": lambda name: LOCKS[name].lost.wait(),
    "unlock": lambda name: LOCKS[name].release(),
}
"""The requests that need only the name of a watch or lock."""


def traced(traceparent: str | None) -> AbstractContextManager[Any]:
    """Makes a span context active. Only a request that needs OpenTelemetry loads it."""
    if traceparent is None:
        return nullcontext()
    from opentelemetry import trace
    from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator

    return trace.use_span(trace.get_current_span(TraceContextTextMapPropagator().extract({"traceparent": traceparent})))


def operation(request: Request) -> Any:
    kind = request.get("op") or request["type"]
    if kind == "putJson":
        return norikv.PutJson(value=request["json"], **arguments(request))
    defaults = {"ttl": None} if kind == "touch" else {}
    return getattr(norikv, kind.title())(**defaults | arguments(request))


def present(**fields: Any) -> Request:
    return {name: value for name, value in fields.items() if value is not None}


def expiry_ms(result: Any) -> int | None:
    return result.expires_at and round(result.expires_at * 1000)


def versioned(result: Any) -> Request:
    return present(version=result.version and str(result.version), expiresAtMs=expiry_ms(result))


def committed(result: norikv.TxnResult) -> Request:
    if (failed := result.failed) is not None:
        key, current = encode(failed.key), failed.current and str(failed.current)
        return present(committed=False, reason=failed.reason, index=failed.index, key=key, current=current)
    writes = [
        present(**versioned(write), deleted=write.deleted, value=None if write.value is None else str(write.value))
        for write in result.writes
    ]
    return {"committed": True, "reads": [entry and found(entry) for entry in result.reads], "writes": writes}


def watched(batch: norikv.WatchBatch) -> Request:
    changes = [
        present(kind=each.kind, key=encode(each.key), value=None if each.value is None else encode(each.value))
        | versioned(each)
        | present(expired=each.expired or None)
        for each in batch.changes
    ]
    state = present(cursor=batch.cursor, resume=batch.resume, synced=batch.synced, reset=batch.reset)
    state |= present(whole=batch.whole or None)
    return {"changes": changes, **state, "unreachableGroups": batch.unreachable_groups}


def written(result: Any) -> Request:
    if isinstance(result, Deletion):
        return {"deleted": result.deleted, "version": str(result.version)}
    return {"version": str(result)}


def found(entry: Entry | None) -> Request:
    return {"value": None} if entry is None else {"value": encode(entry.value), **versioned(entry)}


def scanned(entry: Entry | norikv.KeyEntry) -> Request:
    fields = found(entry) if isinstance(entry, Entry) else present(expiresAtMs=expiry_ms(entry))
    return {"key": encode(entry.key), **fields}


ENCODERS: dict[str, Callable[[Any], Request]] = {
    "get": found,
    "getMany": lambda entries: {
        "values": [found(entry)["value"] for entry in entries],
        "entries": [entry and found(entry) for entry in entries],
    },
    "update": found,
    "put": written,
    "delete": written,
    "batch": lambda results: {"results": [written(result) for result in results]},
    "scan": lambda entries: {"entries": [scanned(entry) for entry in entries]},
    "count": lambda count: {"count": count},
    "deletePrefix": lambda deleted: {"deleted": deleted},
    "deleteRange": lambda deleted: {"deleted": deleted},
    "txn": committed,
    "increment": lambda result: (
        {"value": str(result)} if isinstance(result, int) else {"value": str(result.value), **versioned(result)}
    ),
    "page": lambda page: present(
        entries=[scanned(entry) for entry in page.entries], cursor=page.cursor, previous=page.previous
    ),
    "keyFormat": lambda result: {"text" if isinstance(result, str) else "count": result},
    "putJson": written,
    "getJson": lambda value: {"json": value},
    "scanJson": lambda values: {"json": values},
    "watchJson": lambda values: {"json": values},
    "snapshot": dict,
    "transact": dict,
    "touch": lambda is_found: {"found": is_found},
    "watchNext": watched,
    "lock": lambda lock: present(acquired=lock is not None, token=lock and str(lock.token)),
    "lockWrite": lambda result: {"committed": result.ok},
}


def succeeded(op: str, request: Request, result: Any) -> Request:
    if op == "lock" and result is not None:
        LOCKS[request["name"]] = result
    if op == "keyFormat" and request.get("delete"):
        op = "deleteRange"
    return ENCODERS[op](result) if op in ENCODERS else {}


CODES: dict[type, str] = {CallbackError: "CALLBACK", asyncio.CancelledError: "CANCELLED", CancelledError: "CANCELLED"}
CODES |= {StopIteration: "CANCELLED", StopAsyncIteration: "CANCELLED"}


def failed(error: BaseException) -> Request:
    logged = "".join(traceback.format_exception(error)) + repr(error)
    if not isinstance(error, NoriError):
        return {
            "error": {"code": CODES.get(type(error), type(error).__name__), "message": str(error), "logged": logged}
        }
    details = present(current=error.current and str(error.current), expiresAtMs=expiry_ms(error))
    details |= present(key=error.key and encode(error.key), lastKey=error.last_key and encode(error.last_key))
    return {
        "error": {"code": error.code, "message": error.message, "logged": logged, "deleted": error.deleted, **details}
    }


def respond(id_: int, result: Request) -> None:
    # sys.stdout is not thread-safe: another thread's line can end up inside a long one.
    with OUTPUT:
        sys.stdout.write(json.dumps({"id": id_, **result}) + "\n")
        sys.stdout.flush()


TOKENS: dict[str, str] = {}
"""What the token callback of each client returns."""


def options(client: str, request: Request) -> Request:
    """Converts the fields of a ``connect`` request to keyword arguments."""
    given: Request = {name: request[name] for name in ("endpoints", "tls", "token", "lazy") if name in request}
    if request.keys() & {"caFile", "caPem", "serverName"}:
        given["tls"] = norikv.Tls(request.get("caFile"), request.get("caPem"), request.get("serverName"))
    if request.get("callback"):
        TOKENS[client] = request["token"]
        given["token"] = lambda: TOKENS[client]
    for field, name in (
        ("clusterId", "cluster_id"),
        ("pendingOperationsMax", "pending_operations_max"),
        ("pipelineUpgrade", "pipeline_upgrade"),
    ):
        if field in request:
            given[name] = request[field]
    if "timeoutMs" in request:
        given["timeout"] = given["connect_timeout"] = request["timeoutMs"] / 1000
    return given


def with_threads(endpoints: list[str]) -> None:
    clients: dict[str, Client] = {}

    def do(id_: int, op: str, client: str = "", cancelled: bool = False, **request: Any) -> None:
        try:
            result = None
            if cancelled:
                # A blocking call has no cancellation handle: a program cancels the job that would make it.
                raise CancelledError
            if op == "connect":
                clients[client] = stack.enter_context(Client(**options(client, request)))
            elif op == "setToken":
                TOKENS[client] = request["token"]
            elif op in HANDLE_OPS:
                result = HANDLE_OPS[op](request["name"])
            else:
                with traced(request.pop("traceparent", None)):
                    result = invoke(clients[client], op, request)
            respond(id_, succeeded(op, request, result))
        except Exception as error:
            respond(id_, failed(error))

    with ExitStack() as stack, ThreadPoolExecutor(THREADS) as threads:
        if endpoints:
            clients[""] = stack.enter_context(Client(endpoints, connect_timeout=60))
        for line in sys.stdin:
            request = json.loads(line)
            if request["op"] in WAITING_OPS:
                threading.Thread(target=do, args=(request.pop("id"),), kwargs=request, daemon=True).start()
            else:
                threads.submit(do, request.pop("id"), **request)


async def with_asyncio(endpoints: list[str]) -> None:
    clients: dict[str, norikv.AsyncClient] = {}
    cancellable: dict[str, Any] = {}

    async def do(id_: int, op: str, client: str = "", cancelled: bool = False, **request: Any) -> None:
        try:
            result: Any = None
            if cancelled and (task := asyncio.current_task()) is not None:
                task.cancel()
            if "cancelAs" in request:
                cancellable[request.pop("cancelAs")] = asyncio.current_task()
            if op == "cancel":
                cancellable.pop(request["name"]).cancel()
            elif op == "connect":
                clients[client] = await stack.enter_async_context(norikv.connect(**options(client, request)))
            elif op == "setToken":
                TOKENS[client] = request["token"]
            else:
                with traced(request.pop("traceparent", None)):
                    result = (
                        HANDLE_OPS[op](request["name"]) if op in HANDLE_OPS else invoke(clients[client], op, request)
                    )
                    result = await resolved(result)
            respond(id_, succeeded(op, request, result))
        except (Exception, asyncio.CancelledError) as error:
            respond(id_, failed(error))

    async with AsyncExitStack() as stack:
        if endpoints:
            clients[""] = await stack.enter_async_context(norikv.connect(endpoints, connect_timeout=60))
        tasks: dict[asyncio.Task[None], str] = {}
        while line := await asyncio.get_running_loop().run_in_executor(None, sys.stdin.readline):
            request = json.loads(line)
            task = asyncio.create_task(do(request.pop("id"), **request))
            tasks[task] = request["op"]
            task.add_done_callback(tasks.pop)
        await asyncio.gather(*(task for task, op in tasks.items() if op not in WAITING_OPS))


if __name__ == "__main__":
    if sys.argv[1] == "threads":
        with_threads(sys.argv[2:])
    else:
        asyncio.run(with_asyncio(sys.argv[2:]))
