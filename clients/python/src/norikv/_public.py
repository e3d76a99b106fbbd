"""The names under which users see the exported classes."""


def public[Class: type](exported: Class) -> Class:
    """Shows a class as ``norikv.Name`` in tracebacks, the reference and pickles, whichever module defines it."""
    exported.__module__ = "norikv"
    return exported
