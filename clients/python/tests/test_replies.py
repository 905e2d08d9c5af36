"""Replies are parsed, read and remembered quickly, and mean what they would if read plainly."""

import copy
import dataclasses
import enum
import pickle
import random
from ipaddress import ip_address

import pytest

from cellserver import ClientAddress, Decision, Limit, Rule, Status, StoreError, _resp, address_key
from cellserver._local import Local
from cellserver._replies import read
from cellserver._resp import ReplyError, decode
from cellserver._triples import make_triples

PIECES = b"\r\n", b"\r\n*", b"\r\n:", b"\r\n$", b"*2", b":1", b"$1", b"\r", b"\n", b"7", b"a", b" "


def serialized(value):
    match value:
        case None:
            return b"$-1\r\n"
        case int():
            return b":%d\r\n" % value
        case bytes():
            return b"$%d\r\n%b\r\n" % (len(value), value)
        case str():
            return b"-%b\r\n" % value.encode()
    kind = b"*" if isinstance(value, list) else b">"
    return kind + b"%d\r\n" % len(value) + b"".join(map(serialized, value))


def comparable(value):
    if isinstance(value, list | tuple):
        return type(value)(map(comparable, value))
    return str(value) if isinstance(value, ReplyError) else value


def random_value(rng, depth=0):
    """Return a value that is often shaped like a decision, and often nearly so."""

    def string():
        return b"".join(rng.choices(PIECES, k=rng.randrange(5))) if rng.random() < 0.2 else b"api"

    def scalar():
        return rng.choice([None, "5", "ERR no", (b"closing",), string(), rng.randrange(-2, 9)])

    if rng.random() < 0.1:
        return scalar()
    items = [string() for _ in range(rng.randrange(3))]
    items += [rng.choice([0, -1, 600, 10**15]) for _ in range(rng.randrange(3))]
    items += [random_value(rng, depth + 1) for _ in range(rng.randrange(3) if depth < 2 else 0)]
    if rng.random() < 0.1:
        items.insert(rng.randint(0, len(items)), scalar())
    return items


@pytest.mark.parametrize("seed", range(4))
def test_every_split_gives_what_was_sent_and_what_the_plain_parser_gives(seed):
    rng = random.Random(seed)
    for _ in range(75):
        values = [random_value(rng) for _ in range(rng.randint(1, 3))]
        data = b"".join(map(serialized, values))
        for cut in range(len(data) + 1):
            first, rest = decode(data[:cut])
            plain = _resp._decode_by_line(data[:cut])
            assert comparable((first, rest)) == comparable(plain), (data, cut)
            second, rest = decode(rest + data[cut:])
            assert (comparable(first + second), rest) == (values, b""), (data, cut)


def limit(name=b"minute", rule=b"100/1m burst 20", remaining=19):
    return [b"api", name, rule, b"local", 0, 0, 20, remaining, -1, 600, 0, 0]


def test_decisions_are_not_parsed_line_by_line_and_share_no_list(monkeypatch):
    replies = [[0, 0, -1, [limit(), limit(b"month", b"20/month:15")]], [0, -1, -1, []], [0] * 5]
    data = b"".join(map(serialized, replies))
    decode(data)[0][0][3][0].clear()
    monkeypatch.setattr(_resp, "_decode_one", None)
    assert decode(data) == (replies, b"")


def test_a_long_head_is_not_cached():
    _resp._read_head.cache_clear()
    assert decode(serialized([b"a" * 10_000, 1])) == ([[b"a" * 10_000, 1]], b"")
    assert not _resp._read_head.cache_info().currsize


def policy_decision(local=None, key="a", **figures):
    triples = make_triples(b"", key, ["api"])
    return read("CL.CHECK", triples, [0, 0, -1, [limit(**figures)]], False, local or Local(1, 9), 0)


STATUS = Status(
    "api/minute", Rule.parse("100/1m burst 20"), 1, "local", "store", False, 19, None, 0.6, "a"
)


@pytest.mark.parametrize(
    "use",
    [
        lambda decision: decision,
        repr,
        hash,
        pickle.dumps,
        copy.copy,
        copy.deepcopy,
        dataclasses.asdict,
        dataclasses.replace,
        lambda decision: pickle.loads(pickle.dumps(decision)),
        lambda decision: decision.decisive is decision.limits[0],
        lambda decision: (decision.blocked, decision.retry_after, decision.status_code),
        lambda decision: hasattr(decision, "remaining"),
    ],
)
def test_the_first_use_of_a_decision_finds_it_whole(use):
    whole = Decision(True, (STATUS,), STATUS)
    if use is pickle.dumps:
        assert b"_replies" not in use(policy_decision())
    else:
        assert use(policy_decision()) == use(whole)


def test_a_decision_is_frozen_and_later_replies_leave_it_alone():
    first, second = policy_decision(), policy_decision(key="b", remaining=3)
    with pytest.raises(dataclasses.FrozenInstanceError):
        first.limits = ()
    assert [(d.decisive.key, d.decisive.remaining) for d in (first, second)] == [
        ("a", 19),
        ("b", 3),
    ]


@pytest.mark.parametrize(
    ("command", "limits", "reply"),
    [
        ("CL.PTHROTTLE", [Limit("a", "9/1s")], [0, 9, 8, -1, 100]),
        ("CL.PTHROTTLE", [Limit("a", "9/1s", fail="closed")], [1, 9, 0, 5, 100]),
        (
            "CL.MTHROTTLE",
            [Limit("a", "9/1s"), Limit("b", "9/1s")],
            [1, 1, 5, [[0, 9, 8, -1, 1], [1, 9, 0, 1, 1]]],
        ),
        ("CL.CHECK", ["api"], [0, 0, -1, [limit(), limit(b"open", b"5 concurrent")]]),
        ("CL.CHECK", ["api"], [1, 1, 9, [limit(), limit(b"open", b"5 concurrent")]]),
        ("CL.MCHECK", ["api", Limit("a", "9/1s")], [2, 0, 9, [[*limit(), 0], [*limit(), 1]]]),
        ("CL.MCHECK", ["api", Limit("a", "9/1s")], [0, 0, -1, [[*limit(), 0], [*limit(), 1]]]),
    ],
)
def test_a_garbled_reply_raises_at_once_or_never(command, limits, reply):
    def garbled(value):
        yield from (None, b"x", [], 7, -1)
        for i, item in enumerate(value) if isinstance(value, list) else ():
            yield value[:i]
            yield from ([*value[:i], each, *value[i + 1 :]] for each in garbled(item))

    triples = make_triples(b"", "a", limits)
    for each in garbled(reply):
        local = Local(1, 9)
        try:
            repr_later = read(command, triples, each, False, local, 0).__repr__
        except AttributeError, LookupError, TypeError, ValueError:
            repr_later = str
        repr_later()
        local.fail(triples, StoreError(), 1)


def test_an_outage_goes_on_from_each_callers_own_figures():
    local = Local(1, 9)
    for key, remaining in ("a", 3), ("b", 7), ("a", 2):
        policy_decision(local, key, rule=b"20/1h window", remaining=remaining)
    outage = [local.fail(make_triples(b"", key, ["api"]), StoreError(), 0) for key in "abc"]
    assert [decision.decisive.remaining for decision in outage] == [1, 6, 19]


@pytest.mark.parametrize("limits", [["api"], [Limit("api", "20/1h window")]])
@pytest.mark.parametrize("resets", [False, True])
def test_the_latest_answer_counts_before_another_call_has_waited(limits, resets):
    local, triples = Local(1, 9), make_triples(b"", "a", limits)
    if limits == ["api"]:
        policy_decision(local, rule=b"20/1h window", remaining=5)
    else:
        read("CL.PTHROTTLE", triples, [0, 20, 5, -1, 3_600_000], False, local, 0)
    if resets:
        local.reset(triples[0])
    assert local.fail(triples, StoreError(), 0).decisive.remaining == (19 if resets else 4)


def test_answers_do_not_pile_up_while_no_call_waits():
    local = Local(1, 9)
    for key in range(100):
        policy_decision(local, key)
    assert len(local.backlog._writes) < 20


def test_a_reset_finds_counts_that_many_other_limits_have_displaced():
    local = Local(1, 10_000)
    policy_decision(local, rule=b"20/1h window", remaining=0)
    for plan in range(80):
        reply = [0, 0, -1, [limit(b"%d.%d" % (plan, i)) for i in range(64)]]
        read("CL.CHECK", make_triples(b"", "b", [f"api:{plan}"]), reply, False, local, 0)
    policy_decision(local, rule=b"20/1h window", remaining=0)
    triples = make_triples(b"", "a", ["api"])
    local.reset(triples[0])
    assert local.fail(triples, StoreError(), 0).decisive.remaining == 19


def test_a_trusted_network_has_no_address_of_the_other_family():
    for network, peer in ("10.0.0.0/8", "a00::1"), ("a00::/8", "10.0.0.1"):
        request = {"REQUEST_METHOD": "GET", "REMOTE_ADDR": peer, "HTTP_X_FORWARDED_FOR": "1.2.3.4"}
        assert ClientAddress([network])(request) == address_key(peer)


def test_a_cost_is_sent_as_its_number(limiter):
    cost = enum.Enum("Cost", {"large": 12}, type=int).large
    assert limiter.check("a", "api", cost=cost).limits[0].remaining == 8


def test_ipv4_addresses_are_read_as_ipaddress_reads_them():
    rng = random.Random(1)
    octets = "0 1 9 10 99 100 199 200 249 250 255 256 260 300 00 01 010 0x1 +1 \u0661 1\n".split(
        " "
    )
    for _ in range(5000):
        text = ".".join(rng.choices(octets, k=rng.choice([3, 4, 4, 4, 5])))
        try:
            want = str(ip_address(text))
        except ValueError:
            want = "unknown"
        assert address_key(text) == want, text
