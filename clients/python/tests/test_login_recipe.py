"""The recipe of docs/how-to/logins.md locks out only failures."""

import asyncio

import pytest
from servers import LONG

from cellserver import Limiter, Policy

ADDRESS = "ip:203.0.113.7"


@pytest.fixture
def store(processes, tmp_path):
    path = tmp_path / "policies.conf"
    path.write_text(
        "login-address failures 20/15m log fail closed\n"
        "login-account failures 5/15m log fail closed\n"
    )
    return processes.server("--policy-file", path)


def log_in(store, accounts, *, right):
    """Try them all at once. Each password check lasts until all attempts have been decided."""

    async def attempt(limiter, account, all_decided):
        decision = await limiter.acheck(
            ADDRESS, "login-address", Policy("login-account", key=account)
        )
        await all_decided.wait()
        if decision and right:
            await limiter.acharge(ADDRESS, "login-address", -1)
            await limiter.areset(account, "login-account")
        return decision.status_code

    async def together():
        barrier = asyncio.Barrier(len(accounts))
        async with Limiter(store.url, timeout=LONG) as limiter:
            return await asyncio.gather(*(attempt(limiter, each, barrier) for each in accounts))

    return asyncio.run(together())


def test_right_passwords_leave_the_address_without_usage(store):
    for _ in range(4):
        assert log_in(store, ["account:service"] * 10, right=True).count(200) == 5
    assert store.used(ADDRESS, "login-address") == 0


def test_parallel_guesses_reach_the_password_check_five_times(store):
    assert log_in(store, ["account:alice"] * 30, right=False).count(200) == 5


def test_the_21st_failure_of_an_address_is_refused(store):
    assert log_in(store, [f"account:{i}" for i in range(20)], right=False) == [200] * 20
    assert log_in(store, ["account:next"], right=False) == [429]
