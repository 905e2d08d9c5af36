"""A dict of bounded size."""

from collections import OrderedDict
from typing import Generic, TypeVar

_Key = TypeVar("_Key")
_Value = TypeVar("_Value")


class Table(Generic[_Key, _Value]):
    """It forgets the entry which was written longest ago. Its owner has the lock.

    Give its types in an annotation. From Python 3.12 on, `Table[...]()` imports a module, which
    fails in a `__del__` at the interpreter's end.
    """

    def __init__(self, size: int) -> None:
        self.entries: OrderedDict[_Key, _Value] = OrderedDict()
        self._size = size

    def put(self, key: _Key, value: _Value) -> None:
        self.entries[key] = value
        self.entries.move_to_end(key)
        if len(self.entries) > self._size:
            self.entries.popitem(last=False)
