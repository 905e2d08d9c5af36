"""Records the mistakes that fail an application's test, even if the application ignores them."""

from collections.abc import Collection, Sequence
from contextlib import suppress
from pathlib import Path

from ._errors import StoreError
from ._report import Hooks, Reporter
from ._triples import PolicyTriple, Triple


class Faults:
    """One test's mistakes. They go to a file, so that forked and pooled workers can add theirs."""

    def __init__(self, path: Path) -> None:
        self._path = path
        path.write_bytes(b"")

    def add(self, fault: str) -> None:
        with suppress(FileNotFoundError), self._path.open("ab") as file:  # the run may be over
            file.write(f"{fault}\n".encode(errors="replace"))

    def read(self) -> list[str]:
        """Return each of them once."""
        return list(dict.fromkeys(self._path.read_text("utf-8").splitlines()))


class FaultReporter(Reporter):
    """It tells the log and the application's hooks as usual, too."""

    def __init__(self, faults: Faults, plans: Collection[str], hooks: Hooks) -> None:
        super().__init__(hooks)
        self._faults = faults
        self._plans = plans

    def compare(self, triples: Sequence[Triple]) -> None:
        super().compare(triples)
        for name in (triple.limit.name for triple in triples if isinstance(triple, PolicyTriple)):
            if (plan := name.partition(":")[2]) and plan.lower() not in self._plans:
                self._faults.add(f"unknown plan {plan!r} in {name!r}")

    def failed(self, error: StoreError, triples: Sequence[Triple], *, charge: bool) -> None:
        super().failed(error, triples, charge=charge)
        names = ", ".join(repr(triple.limit.name) for triple in triples)
        self._faults.add(f"the server did not decide on {names}: {error}")

    def dropped(self, name: str, tokens: int, cause: StoreError) -> None:
        super().dropped(name, tokens, cause)
        if tokens:
            self._faults.add(f"a cost for {name!r} was dropped: {cause}")

    def reset_failed(self, error: StoreError) -> None:
        super().reset_failed(error)
        self._faults.add(f"the server did not confirm a reset: {error}")
