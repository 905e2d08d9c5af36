"""Numbers and durations as people write them in rules, and hints for common mistakes."""

import re

DAY_MS = 86_400_000

_UNITS_MS = {
    name: ms
    for names, ms in {
        "w wk wks week weeks": 7 * DAY_MS,
        "d day days": DAY_MS,
        "h hr hrs hour hours": 3_600_000,
        "m min mins minute minutes": 60_000,
        "s sec secs second seconds": 1000,
        "ms msec msecs millisecond milliseconds": 1,
    }.items()
    for name in names.split()
}
_MAGNITUDES = {"k": 1000, "K": 1000, "M": 1_000_000}

# Half of the world reads 1.000 as a thousand, so that is no number.
_NUMBER = re.compile(
    r"(?![1-9]\d{0,2}\.\d{3}$)(\d+(?:_\d+)*|[1-9]\d{0,2}(?:,\d{3})+)(?:\.(\d{1,9}))?"
)
_TERM = re.compile(r"([\d.,_]+) ?([A-Za-z]+)")

_MAX_HINT_LENGTH = 80  # of the text that a hint repeats
_HINTS = {
    r"(?i)^(\d+|unlimited)$": r"a rule begins with a count and a period: write \1/1m or \1/month",
    r"(?i)^(.+?(?:/| per ).+?)(?: ?[;,|] ?| and | )(\d[^ /]* ?(?:/|per ).+)$": (
        r"a rule is one limit: write \1, and \2 as another limit"
    ),
    r"(?i)^([1-9]\d{0,2})[. ](\d{3})(?:[. ](\d{3}))?( ?[/a-z].*)$": (
        r"thousands are parted by a comma or not at all: write \1\2\3\4"
    ),
    r"(?i)^(?:\d+\.0*[1-9]\d*|\d+,\d\d?|0,\d+) ?(?:/|per |r)": (
        "the count is a whole number: for 1.5 a second, write 3/2s"
    ),
    r"^([\d.]+)m([ /].+)$": r"a million is a capital M: write \1M\2",
    r"(?i)^([^/]+(?:/ ?| per )\d+)( (?:burst|window|sliding|log).*)?$": (
        r"the period needs a unit: for seconds, write \1s\2"
    ),
    r"(?i)(?:/ ?| per )(?:[02-9]|[\d.]{2,}) ?(?:mo|months?|y|yrs?|years?)\b": (
        "months and years differ in length: write month or year for one, or days for more,"
        " such as 60d"
    ),
    r"^([^/]+(?:/ ?| per ))(?:1 ?)?M( .+)?$": (
        r"an M may mean a minute or a month: write \g<1>1m\2 or \1month"
    ),
}


def _scale(number: str, factor: int) -> int | None:
    """Return a number such as 1,000 or 1.5 times the factor, if that is whole."""
    if not (match := _NUMBER.fullmatch(number)):
        return None
    fraction = match[2] or ""
    product, rest = divmod(int(match[1].replace(",", "") + fraction) * factor, 10 ** len(fraction))
    return None if rest else int(product)


def read_tokens(word: str) -> int:
    """Read a count or a burst. A small m is no million, since it may be taken for milli."""
    factor = _MAGNITUDES.get(word[-1])
    if (tokens := _scale(word[:-1], factor) if factor else _scale(word, 1)) is None:
        raise ValueError("a count or burst is a whole number, such as 1500, 1.5k or 2M")
    return tokens


def read_milliseconds(text: str) -> int:
    """Read a duration such as minute, 15 min, 1.5h or 1h30m."""
    text = text if re.search(r"\d", text) else "1" + text
    total = at = 0
    while at < len(text):
        term = _TERM.match(text, at)
        if not term or term[2].lower() not in _UNITS_MS:
            raise ValueError(
                "the period is a number of ms, s, m, h, d or w, such as 15m or 1h30m,"
                " or it is day, week, month or year"
            )
        if term[2] == "M":
            raise ValueError("an M may mean minutes or months: write m for minutes, or month")
        if (ms := _scale(term[1], _UNITS_MS[term[2].lower()])) is None:
            raise ValueError("the period must be whole milliseconds, such as 1500ms or 1.5s")
        total, at = total + ms, term.end()
    return total


def hint(text: str) -> str | None:
    """Return the right spelling for an invalid rule that has no single meaning."""
    for mistake, advice in _HINTS.items() if len(text) <= _MAX_HINT_LENGTH else ():
        if match := re.search(mistake, text):
            return match.expand(advice)
    return None
