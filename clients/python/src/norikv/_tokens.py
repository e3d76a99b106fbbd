"""The ``token`` option and its environment variables."""

import functools
import os
from collections.abc import Awaitable, Callable, Mapping
from typing import Any

from ._credentials import CredentialFile, Unusable, parse_token
from ._errors import error

Token = str | Callable[[], str]
AsyncToken = str | Callable[[], str | Awaitable[str]]


class Postponed(Exception):
    """The token cannot be fetched now, but a later attempt may succeed."""


class TokenSource:
    """Supplies the token of each new stream."""

    def __init__(self, name: str, fetch: Callable[[], Any], file: CredentialFile | None = None) -> None:
        self.name = name
        self.fetch = fetch
        """Returns the argument of :meth:`metadata`. A program's callback may raise."""
        self._file = file

    def metadata(self, token: Any) -> tuple[tuple[str, str], ...]:
        """Returns the headers of a stream."""
        if not isinstance(token, str):
            raise Unusable(f"is {type(token).__name__}, not str")
        return (("authorization", f"Bearer {parse_token(token)}"),)

    def explain(self, failure: Exception) -> str:
        """Describes a failure of :attr:`fetch` or :meth:`metadata`."""
        if isinstance(failure, Unusable):
            return f"the result of {self.name} {failure}"
        return f"{self.name} raised {type(failure).__name__}: {failure}"

    def advice(self) -> str:
        """What to check after a node has rejected the token."""
        problem = None if self._file is None else self._file.problem
        return f"The token came from {self.name}" + (f", which now {problem}" if problem else "")


def resolve_token(token: AsyncToken | None, environment: Mapping[str, str]) -> TokenSource | None:
    """Returns ``None`` if there is no token. The option takes precedence over the environment."""
    if callable(token):
        return TokenSource("the token callback", token)
    if token is not None and not isinstance(token, str):
        raise TypeError(f"token must be a string or a function that returns one, not {type(token).__name__}")
    name = "the token option"
    try:
        if token is None:
            name, token, path = "NORIKV_TOKEN", environment.get("NORIKV_TOKEN"), environment.get("NORIKV_TOKEN_FILE")
            if token and path:
                raise Unusable("and NORIKV_TOKEN_FILE are both set; unset one")
            if path:
                if "nkv_" in path and not os.path.exists(path):
                    raise error("INVALID_ARGUMENT", "NORIKV_TOKEN_FILE holds a token, not a path; use NORIKV_TOKEN")
                name = f"{path} (NORIKV_TOKEN_FILE)"
                file = CredentialFile(os.path.abspath(path), parse_token)
                return TokenSource(name, file.read, file)
        if not token:
            return None
        fixed = parse_token(token)
    except Unusable as failure:
        raise error("INVALID_ARGUMENT", f"Cannot use a token: {name} {failure}") from None
    return TokenSource(name, functools.partial(str, fixed))
