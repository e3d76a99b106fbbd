"""Cluster IDs, as 32 lower-case hex digits: 12 random, 4 for the generation, and 16 for the lineage."""

import re

from ._errors import error

_GENERATIONS = 0x1_0000
_GENERATIONS_AHEAD_MAX = 1024


def parse_cluster_id(given: str | None) -> str | None:
    if given is None:
        return None
    if not isinstance(given, str):
        raise TypeError(f"cluster_id must be a string of 32 hex digits, not {type(given).__name__}")
    cluster_id = given.strip().lower()
    if re.fullmatch("[0-9a-f]{32}", cluster_id):
        return cluster_id
    raise error("INVALID_ARGUMENT", f"cluster_id is {given!r}; it must be the 32 hex digits that `norikv status` shows")


def is_successor(cluster_id: str, former: str) -> bool:
    """Whether a restore created ``cluster_id`` to replace ``former``, directly or through other successors."""
    ahead = (int(cluster_id[12:16], 16) - int(former[12:16], 16)) % _GENERATIONS
    return cluster_id[16:] == former[16:] and 1 <= ahead <= _GENERATIONS_AHEAD_MAX
