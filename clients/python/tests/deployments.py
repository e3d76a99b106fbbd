"""The programs of test_deployments.py, each for a process of its own: ``deployments.py NAME ADDRESS``."""

import contextlib
import ctypes
import gc
import itertools
import multiprocessing
import os
import sys
import threading
from collections.abc import Callable

import norikv
import norikv._process


def connect() -> norikv.Client:
    return norikv.Client(sys.argv[2], timeout=30, connect_timeout=30)


def in_child(work: Callable[[], object]) -> None:
    child = multiprocessing.get_context("fork").Process(target=work)
    child.start()
    child.join()
    assert child.exitcode == 0, child.exitcode


def patch():
    import gevent.monkey

    gevent.monkey.patch_all()
    # gevent handles SIGCHLD only after its first fork, and would wait forever for a child that had exited by then.
    gevent.get_hub().loop.install_sigchld()
    return gevent


def use_greenlets(db: norikv.Client) -> None:
    gevent = patch()
    gevent.joinall([gevent.spawn(db.put, f"green {number}", "1") for number in range(20)], raise_error=True)
    with db.watch("a") as watch:
        assert next(watch).cursor
    with gevent.Timeout(0.01, False):
        while True:
            db.put("silent", "1")
    db.put("after", "1")


def fork_while_busy() -> None:
    def write() -> None:
        for number in itertools.count():
            db.put(f"parent {number}", "1")
            if has_forked.is_set():
                return

    def child() -> None:
        db.put("child", "1")
        in_child(lambda: db.put("grandchild", "1"))

    has_forked = threading.Event()
    with connect() as db:
        writers = [threading.Thread(target=write) for _ in range(4)]
        for writer in writers:
            writer.start()
        in_child(child)
        in_child(child)
        has_forked.set()
        for writer in writers:
            writer.join()


def fork_and_exit_while_watching() -> None:
    def child() -> None:
        with contextlib.suppress(norikv.NoriError):
            next(watch)
            raise AssertionError("the child has read its parent's watch")
        assert next(db.watch("child")).cursor

    db = connect()
    watch = db.watch("parent", initial=True)
    next(watch)
    in_child(child)
    assert not next(watch).synced
    db.put("after", "1")
    threading.Thread(target=next, args=(watch,), daemon=True).start()


def fork_upgraded() -> None:
    """Forks as a server written in C does, and then as Python does."""

    def upgraded_stream() -> object:
        streams = db._sessions.calls.dispatcher.nodes.streams
        while not any(getattr(thread, "has_moved", False) for thread in threading.enumerate()):
            db.get("busy")
        return streams[0]

    # A thread that has asked for the interpreter's lock would not exist in the child, which would wait for it for ever.
    sys.setswitchinterval(1000)
    db = connect()
    stream = upgraded_stream()
    if (child := ctypes.PyDLL(None).fork()) == 0:
        db.close()
        db = None
        gc.collect()
        os._exit(0)
    assert os.waitpid(child, 0) == (child, 0)
    db.put("after the fork in C", "1")
    assert upgraded_stream() is stream
    in_child(lambda: (db.put("child", "1"), upgraded_stream()))
    assert upgraded_stream() is not stream
    db.close()


def patch_late() -> None:
    """First as a gevent worker of ``gunicorn --preload`` does, then while connected, and then forks again."""
    with connect() as db:
        in_child(lambda: use_greenlets(db))
        db.put("native", "1")
        use_greenlets(db)
        in_child(lambda: db.put("child", "1"))


def fork_beside_a_slow_thread() -> None:
    """The native thread that waits for gRPC's callbacks is slow to finish, as on a busy machine."""
    gevent = patch()
    pools, sleep, waiting = type(gevent.get_hub().threadpool), gevent.monkey.get_original("time", "sleep"), []
    apply = pools.apply

    def slowly(wait):
        waiting.append(wait)
        callback = wait()
        sleep(0.3)
        waiting.pop()
        return callback

    pools.apply = lambda pool, work, *rest: apply(pool, slowly, (work,)) if rest == ((),) else apply(pool, work, *rest)
    with connect() as db:
        db.put("parent", "1")
        while not waiting:
            gevent.sleep(0.01)
        in_child(lambda: sys.exit(len(waiting)))


def fork_beside_busy_greenlets() -> None:
    """If the parent yields inside ``fork``, the child exits before gevent watches it."""
    gevent = patch()
    block = gevent.monkey.get_original("time", "sleep")

    def compute() -> None:
        while True:
            block(0.0002)
            gevent.sleep(0)

    with connect() as db, db.watch("parent", initial=True) as watch:
        next(watch)
        busy = [gevent.spawn(compute) for _ in range(200)]
        child = os.fork() or os._exit(0)
        gevent.killall(busy)
        assert os.waitpid(child, 0) == (child, 0)
        db.put("after", "1")


def fork_twice() -> None:
    """The second child inherits the greenlet that is about to reconnect its parent."""
    gevent = patch()
    failures = []
    gevent.get_hub().print_exception = sys.unraisablehook = lambda *failure: failures.append(failure)
    with connect() as db, db.watch("parent", initial=True) as watch:
        next(watch)

        def child() -> None:
            db.put("child", "1")
            assert [thread.name for thread in threading.enumerate()].count("norikv tasks") == 1
            assert not failures, failures

        for yields in range(3):
            first = os.fork() or os._exit(0)
            for _ in range(yields):
                gevent.sleep(0)
            in_child(child)
            os.waitpid(first, 0)
        assert not next(watch).synced


if __name__ == "__main__":
    # If threads or gRPC do not stop before a fork, exceed the test's timeout instead of carrying on.
    norikv._process._WAIT_MAX = 1000
    threading.excepthook = lambda failure: (sys.excepthook(*failure[:3]), os._exit(1))  # type: ignore[arg-type]
    globals()[sys.argv[1]]()
