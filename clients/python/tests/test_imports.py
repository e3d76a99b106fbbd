"""The structure of the package."""

import ast
import graphlib
import subprocess
import sys
import unittest
from pathlib import Path

import norikv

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

    def test_a_name_loads_only_its_own_modules(self) -> None:
        program = (
            "import sys, norikv\n"
            "def show(): print(*sorted({'grpc', 'norikv._aio', 'norikv._types'} & sys.modules.keys()), end=';')\n"
            "show(); norikv.NoriError, norikv.Entry; show(); norikv.Client; show()"
        )
        output = subprocess.check_output([sys.executable, "-c", program], cwd=PACKAGE.parent, text=True)
        self.assertEqual(output, ";norikv._types;grpc norikv._types;")

    def test_every_exported_class_has_its_public_name(self) -> None:
        exports = [getattr(norikv, name) for name in norikv.__all__]
        self.assertEqual([each for each in exports if isinstance(each, type) and each.__module__ != "norikv"], [])


if __name__ == "__main__":
    unittest.main()
