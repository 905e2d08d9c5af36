"""A dict of bounded size."""

from collections import OrderedDict


class Table[Key, Value]:
    """It forgets the entry which was written longest ago. Its owner has the lock.

    Give its types in an annotation. `Table[...]()` imports a module, which
    fails in a `__del__` at the interpreter's end.
    """

    def __init__(self, size: int) -> None:
        self.entries: OrderedDict[Key, Value] = OrderedDict()
        self._size = size

    def put(self, key: Key, value: Value) -> None:
        entries = self.entries
        entries[key] = value
        entries.move_to_end(key)
        if len(entries) > self._size:
            entries.popitem(False)
