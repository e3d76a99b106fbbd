# What differs from the asyncio client. generate.py merges it into the module of this name.
"""The snapshots and transactions of the blocking client."""


class Transaction:
    _buffered = None


def call_function(function: Callable[[Transaction], Any], client: _Client, transact: Transact, run: Run) -> Any:
    with run.function.entered():
        result = function(Transaction(client, run))
        run.end()
        run.check_finished(result)
    return result
