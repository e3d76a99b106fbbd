"""The structure of the package."""

import ast
import graphlib
import unittest
from pathlib import Path

PACKAGE = Path(__file__).parent.parent / "src" / "norikv"


def imported_modules(source: str) -> set[str]:
    """The modules of the package that a module imports, also within functions or only for type checking."""
    names: set[str] = set()
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.ImportFrom) and node.level > 0:
            names.update([node.module] if node.module else [alias.name for alias in node.names])
    return names


class ImportsTest(unittest.TestCase):
    def test_imports_within_functions_count(self) -> None:
        source = "from os import path\nfrom . import _a\ndef late():\n    from ._b import name"
        self.assertEqual(imported_modules(source), {"_a", "_b"})

    def test_the_modules_have_no_import_cycle(self) -> None:
        graph = {path.stem: imported_modules(path.read_text("utf-8")) for path in PACKAGE.glob("*.py")}
        # Raises CycleError, which lists the modules of a cycle.
        order = list(graphlib.TopologicalSorter(graph).static_order())
        self.assertEqual(order[-1], "__init__")


if __name__ == "__main__":
    unittest.main()
