"""What must hold in every framework, for each of its kinds of limit."""

import uuid

import flask
import pytest
from django.http import HttpResponse
from fastapi.responses import PlainTextResponse
from frameworks import PEER, SITES

from cellserver import EXPOSE_HEADERS, ClientAddress, Header, Limit

TWO, MANY = Limit("two", "2/1d"), Limit("many", "50/1d")
QUOTA_FIELDS = {name.lower() for name in EXPOSE_HEADERS} - {"retry-after", "x-should-retry"}
ORIGIN = ("Origin", "https://app.example")
PREFLIGHT = [ORIGIN, ("Access-Control-Request-Method", "GET")]


@pytest.fixture(params=SITES)
def name(request):
    return request.param


@pytest.fixture
def site(name, limiter):
    return lambda limits, **options: SITES[name]((limiter, limits), options)


def statuses(call, times=3, **request):
    return [call(**request).status for _ in range(times)]


def warnings(caplog):
    return [record.message for record in caplog.records if record.name == "cellserver"]


@pytest.mark.parametrize("path", ["/", "/missing", "/stream"])
def test_an_allowed_request_gets_the_bare_response_and_the_quota_fields(name, site, path):
    bare, answer = SITES[name](None, {})(path), site(MANY)(path)
    others = [header for header in answer.headers if header[0] not in QUOTA_FIELDS]
    assert (answer.status, others, answer.body) == (bare.status, bare.headers, bare.body)
    assert bare.status == (404 if path == "/missing" else 200)
    # Django makes the response to an exception outside of a view's decorators.
    if not (path == "/missing" and name.startswith("django") and "middleware" not in name):
        assert len(answer.headers) == len(bare.headers) + len(QUOTA_FIELDS)
        assert answer["X-RateLimit-Remaining"] == "49"


def test_an_exempt_request_gets_the_bare_response(name, site):
    assert site(lambda _: [])() == SITES[name](None, {})()


def test_another_limiters_fields_are_kept(site):
    answer = site(MANY)("/other")
    assert answer["RateLimit-Policy"] == '"a,b";q=100;w=60, "many";q=50;w=86400'
    assert answer["RateLimit"].startswith('"a,b";r=1;t=5, "many";r=49')
    assert (answer["X-RateLimit-Limit"], answer["X-RateLimit-Remaining"]) == ("100", "1")


def test_keys_may_be_async_missing_or_any_usual_id(site, server):
    async def later(value):
        return value

    async def limits(_):
        return TWO

    for key in uuid.UUID(int=7), 2**70, 0, b"bytes", None:
        for function in lambda _, key=key: key, lambda _, key=key: later(key):
            assert site(limits, key=function)().status == 200
        assert site(TWO, key=lambda _, key=key: key)().status == 429
    stored = {key.split("}")[0] for key in server.call("KEYS", "*")}
    assert stored == {f"rl:{{{key}" for key in (uuid.UUID(int=7), 2**70, 0, "bytes", PEER)}


@pytest.mark.parametrize(
    "key",
    [None, lambda _: None, lambda _: "", Header("X-Key"), Header("X-Key", lambda _: "")],
)
def test_address_applies_wherever_the_address_is_the_key(site, key, caplog):
    call = site(TWO, address=ClientAddress(PEER), **{"key": key} if key else {})
    for client in "203.0.113.1", "203.0.113.2":
        assert statuses(call, headers=[("X-Forwarded-For", client)]) == [200, 200, 429]
    assert not [message for message in warnings(caplog) if "Forwarded" in message]


def test_an_ignored_forwarded_address_is_logged_once(site, caplog):
    call = site(TWO, address=ClientAddress())
    call(headers=[("X-Forwarded-For", f"203.0.113.9, {PEER}")])  # the server has applied it
    assert not [message for message in warnings(caplog) if "Forwarded" in message]
    answers = [call(headers=[("X-Forwarded-For", f"203.0.113.{i}")]).status for i in range(3)]
    assert answers == [200, 429, 429]
    assert sum("X-Forwarded-For is ignored" in message for message in warnings(caplog)) == 1


@pytest.mark.parametrize(
    "key",
    [None, Header("X-Key"), lambda request: f"ip:{ClientAddress()(request)}:search".encode()],
)
def test_an_unlisted_proxy_is_a_mistake_wherever_the_address_is_the_key(site, server, key):
    call, forwarded = site(TWO, **{"key": key} if key else {}), ("X-Forwarded-For", "203.0.113.1")
    answer = call(peer="10.0.0.1", headers=[forwarded, ("Accept", "text/html")])
    assert (answer.status, server.call("DBSIZE")) == (503, 0)
    assert answer.body.endswith(b"does not know. List it in ClientAddress(trusted_proxies).\n")


def test_a_key_function_may_look_at_the_address_without_counting_by_it(site):
    call = site(TWO, key=lambda request: ClientAddress()(request) and "alice")
    assert call(peer="10.0.0.1", headers=[("X-Forwarded-For", "203.0.113.1")]).status == 200


def test_a_peer_without_an_address_needs_the_setting_that_the_warning_names(site, caplog):
    def as_under_mangum(call, forwarded):
        return call(peer=forwarded, headers=[("X-Forwarded-For", forwarded)]).status

    clients = [f"203.0.113.{i}, 10.0.0.9" for i in range(3)]
    call = site(TWO, address=ClientAddress("10.0.0.0/8"))
    assert [as_under_mangum(call, each) for each in clients] == [200, 200, 429]
    assert sum("trust_unix_socket=True" in message for message in warnings(caplog)) == 1
    call = site(TWO, address=ClientAddress("10.0.0.0/8", trust_unix_socket=True))
    assert [as_under_mangum(call, each) for each in clients] == [200, 200, 200]
    # What the client puts first is no address with a port or a zone.
    forged = [f"{own}, {clients[0]}" for own in ("198.51.100.1:1", "[2001:db8::1]:1", "fe80::1%a")]
    assert [as_under_mangum(call, each) for each in forged] == [200, 429, 429]


def test_the_key_is_the_header_that_authentication_has_set(site):
    call = site(TWO, key=Header("X-User"))
    answers = [call(headers=[("Authorization", "a"), ("X-User", own)]) for own in "xyz"]
    assert [answer.status for answer in answers] == [200, 200, 429]


def test_repeating_a_header_gives_no_new_key(site):
    call = site(TWO, key=Header("X-Key"))
    assert [call(headers=[("X-Key", "k")] * n).status for n in (1, 2, 3)] == [200, 200, 429]


@pytest.mark.parametrize(
    "options",
    [
        {},
        {"address": ClientAddress(trust_unix_socket=True)},
        {"key": Header("X-Key")},
        {"key": lambda request: f"ip:{ClientAddress()(request)}"},
    ],
)
def test_a_peer_that_is_gone_does_not_reach_the_handler(site, server, options):
    call = site(TWO, **options)
    assert call(peer=None, headers=[("X-Forwarded-For", "203.0.113.1")]).status == 503
    assert server.call("DBSIZE") == 0


def test_a_caller_with_a_key_needs_no_peer(site):
    assert statuses(site(TWO, key=lambda _: "alice"), peer=None) == [200, 200, 429]


def test_a_browser_can_read_a_refusal_and_preflights_are_free(name, site, caplog):
    call = site(TWO)
    if name == "wsgi":  # Flask-CORS is inside any WSGI middleware
        statuses(call, headers=[ORIGIN])
        assert sum("limit_requests" in message for message in warnings(caplog)) == 1
        return
    for want in 200, 200, 429, 429:
        preflight = call(method="OPTIONS", headers=PREFLIGHT)
        assert preflight.status == 200
        assert preflight["Access-Control-Allow-Origin"]
        assert b"served" not in preflight.body
        answer = call(headers=[ORIGIN])
        assert answer.status == want
        assert answer["Access-Control-Allow-Origin"]
        assert set(answer["Access-Control-Expose-Headers"].split(", ")) == set(EXPOSE_HEADERS)
    assert not warnings(caplog)


def test_no_options_request_reaches_a_handler_uncounted(site):
    call = site(Limit("off", "0/month"))
    for headers in [], [ORIGIN], PREFLIGHT[1:], PREFLIGHT:
        assert b"served" not in call(method="OPTIONS", headers=headers).body


def own_response(name, text):
    headers = {"Cache-Control": "private"}
    if name in ("asgi", "fastapi"):
        return PlainTextResponse(text, 402, headers)
    if name.startswith(("wsgi", "flask")):
        return flask.Response(text, 402, headers)
    return HttpResponse(text, status=402, headers=headers)


@pytest.mark.parametrize("is_async", [False, True])
def test_on_refusal_words_the_refusal(name, site, is_async):
    def words(request, decision):
        assert ClientAddress()(request) == PEER
        return own_response(name, f"Out of {decision.decisive.name}")

    async def async_words(request, decision):
        return words(request, decision)

    call = site(TWO, on_refusal=async_words if is_async else words)
    assert statuses(call, 2) == [200, 200]
    answer = call()
    assert (answer.status, answer.body, answer["Cache-Control"]) == (402, b"Out of two", "private")
    assert 43_000 < int(answer["Retry-After"]) < 43_300
    assert answer["X-RateLimit-Remaining"] == "0"


def test_on_refusal_may_leave_the_usual_refusal(site):
    seen = []
    call = site(TWO, on_refusal=lambda _, decision: seen.append(decision))
    assert statuses(call, 2) == [200, 200]
    answer = call()
    assert (answer.status, answer["Cache-Control"], len(seen)) == (429, "no-store", 1)
    assert 43_000 < int(answer["Retry-After"]) < 43_300


def test_the_usual_refusal_is_json_if_the_client_accepts_that(site):
    call = site(Limit("none", "0/1d"))
    assert call()["Content-Type"] == "application/problem+json"
    answer = call(headers=[("Accept", "text/html")])
    assert (answer.status, answer.body) == (429, b"Quota Exceeded\n")


def test_a_limit_that_fails_closed_answers_503(name, unreachable):
    answer = SITES[name]((unreachable, Limit("login", "1/1d", fail="closed")), {})()
    assert (answer.status, answer["Cache-Control"]) == (503, "no-store")
