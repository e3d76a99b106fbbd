"""Generates the blocking client from the asyncio one. With ``--check``, it only fails if a generated file is stale.

1. A definition is dropped if a line before its body ends with ``# asyncio only``.
2. unasync removes ``async`` and ``await`` and applies `NAMES`. `PHRASES` covers what is more than a name.
   A substitution that matches in no module is an error: the text that it was meant for has changed.
3. The definitions and docstrings of the module's file in this folder replace those of the same name, or are added.
4. Ruff removes the unused imports, and formats the result.
"""

import ast
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import unasync

HERE = Path(__file__).resolve().parent
PACKAGE = HERE.parent / "src" / "norikv"
MODULES = {"_aio": "_sync", "_aio_views": "_sync_views"}
NAMES = {
    "_aio_views": "_sync_views",
    **{f"Async{name}": name for name in ("Client", "Lock", "Snapshot", "Token", "Transaction", "Watch")},
    "wait_async": "wait",
}
PHRASES = {
    r" \| Awaitable\[Bytes( \| UpdateAction)?\]": "",
    r"\bAcquiring\[(\w+)\]": r"\1",
    r"\bAcquiring\(": "(",
    r"TxWrites\[Buffered\]": "TxWrites[None]",
    r"Buffered\(True\)": "True  # type: ignore[assignment]",
    r" +value = value if inspect\.isawaitable.*\n": "",
    r" +until_watches_start\(.*\n": "",
    r" +if engine\.starting_watches.*\n": "",
    "every later write of this client": "every write made after it returns",
    "``async with": "``with",
    ", and may be a coroutine function": "",
    "and cancels the function": "but does not interrupt the function",
}
MARK = "# asyncio only"

Scope = ast.Module | ast.ClassDef
Edit = tuple[slice, list[str]]


def span(node: ast.stmt) -> slice:
    first = min([node.lineno, *(decorator.lineno for decorator in getattr(node, "decorator_list", []))])
    return slice(first - 1, node.end_lineno)


def edited(source: str, edits: list[Edit]) -> str:
    lines = source.splitlines(keepends=True)
    for where, replacement in sorted(edits, key=lambda edit: (edit[0].start, edit[0].stop))[::-1]:
        lines[where] = replacement
    return "".join(lines)


def drops(scope: Scope, lines: list[str]) -> Iterator[Edit]:
    for node in scope.body:
        end = max(node.body[0].lineno - 1, node.lineno) if hasattr(node, "body") else node.end_lineno
        if any(line.rstrip().endswith(MARK) for line in lines[span(node).start : end]):
            yield span(node), []
        elif isinstance(node, ast.ClassDef):
            yield from drops(node, lines)


def definitions(scope: Scope) -> dict[str, ast.stmt]:
    """Of overloads, the last one is kept, which is the implementation."""
    named = {getattr(node, "name", None) or ast.unparse(getattr(node, "targets", [node])): node for node in scope.body}
    return {
        "__doc__" if node is scope.body[0] and ast.get_docstring(scope) else key: node for key, node in named.items()
    }


def overrides(scope: Scope, own: Scope, lines: list[str]) -> Iterator[Edit]:
    existing = definitions(scope)
    for name, node in definitions(own).items():
        target = existing.get(name)
        if isinstance(node, ast.ClassDef) and isinstance(target, ast.ClassDef):
            yield from overrides(target, node, lines)
        elif target is not None:
            yield span(target), lines[span(node)]
        else:
            after = scope.body[0] if isinstance(node, (ast.Import, ast.ImportFrom)) else scope.body[-1]
            yield slice(after.end_lineno, after.end_lineno), lines[span(node)]


def without_async(source: str, used: set[str]) -> str:
    """Adds the substitutions that have matched to ``used``."""
    used.update(NAMES.keys() & re.findall(r"\w+", source))
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "module.py")
        path.write_text(source, "utf-8")
        unasync.unasync_files([str(path)], [unasync.Rule(folder, folder, NAMES)])
        source = path.read_text("utf-8")
    for phrase, replacement in PHRASES.items():
        source, count = re.subn(phrase, replacement, source)
        if count:
            used.add(phrase)
    return source


def ruff(source: str, path: Path, *arguments: str) -> str:
    command = [sys.executable, "-m", "ruff", *arguments, "--quiet", "--stdin-filename", str(path)]
    return subprocess.run(command, input=source, stdout=subprocess.PIPE, encoding="utf-8", check=True).stdout


def generate(origin: str, path: Path, used: set[str]) -> str:
    source = (PACKAGE / f"{origin}.py").read_text("utf-8")
    source = without_async(edited(source, list(drops(ast.parse(source), source.splitlines()))), used)
    own = (HERE / path.name).read_text("utf-8")
    source = edited(source, list(overrides(ast.parse(source), ast.parse(own), own.splitlines(keepends=True))))
    source = ruff(source, path, "check", "--fix-only", "--unsafe-fixes", "--select", "F401,I,UP028")
    header = f"# Generated from {origin}.py and blocking/{path.name} by `sh tasks.sh generate`. DO NOT EDIT.\n"
    return ruff(header + source, path, "format")


def main() -> None:
    used: set[str] = set()
    paths = {origin: PACKAGE / f"{name}.py" for origin, name in MODULES.items()}
    sources = {path: generate(origin, path, used) for origin, path in paths.items()}
    if unused := (NAMES.keys() | PHRASES.keys()) - used:
        sys.exit(f"These substitutions of generate.py match nothing. Correct or remove them: {sorted(unused)}")
    for path, source in sources.items():
        if "--check" not in sys.argv:
            path.write_bytes(source.encode())
        elif source != path.read_text("utf-8"):
            sys.exit(f"{path.name} is stale or was edited by hand. Run `sh tasks.sh generate` in clients/python.")


if __name__ == "__main__":
    main()
