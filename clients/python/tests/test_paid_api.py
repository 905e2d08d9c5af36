"""Runs examples/plans, by the commands of its page and through the faults of a webhook."""

import itertools
import os
import re
import shutil
import subprocess
import sys
import textwrap
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from servers import LONG, ROOT, eventually, tool

PAGE = (ROOT / "docs/how-to/paid-api.md").read_text()
START_SERVER, START_APP, SIGN_UP, SUBSCRIBE, CANCEL, REPAIR = (
    textwrap.dedent(block) for block in re.findall(r"```sh\n(.*?)```", PAGE, re.S)
)
DAY = 86400


class Shop:
    """The example on a server of its own, as the shipped users app and support."""

    def __init__(self, processes, folder):
        self.processes, self.folder, self.start = processes, folder, int(time.time())
        shutil.copytree(
            ROOT / "examples/plans", folder, ignore=shutil.ignore_patterns(".*", "*.db")
        )
        # A busy machine must not turn a slow answer into an outage.
        for file in folder / "app.py", folder / "plans.py":
            code = file.read_text().replace("(plans.URL)", f"(plans.URL, timeout={LONG})")
            file.write_text(code.replace("timeout=2", f"timeout={LONG}"))
        users = (ROOT / "deploy/chart/users.acl").read_text()
        (folder / "users.conf").write_text(re.sub(r"(?m)^user (\w+) on", r"\g<0> >secret", users))
        self.store = self.serve()
        secret, command = START_APP.strip().split(" .venv/bin/")
        self.app = processes.application(
            command,
            folder,
            BILLING_SECRET=secret.removeprefix("BILLING_SECRET="),
            CELLSERVER_URL=self.store.url.replace("//", "//app:secret@"),
            CELLSERVER_ADMIN_URL=self.store.url.replace("//", "//support:secret@"),
        )

    def serve(self, port=None):
        flag, policies = START_SERVER.splitlines()[1].split()[1:3]
        users = self.folder / "users.conf"
        return self.processes.server(flag, self.folder / policies, "--include", users, port=port)

    def paste(self, script, check=True):
        address = f"127.0.0.1:{self.app.port}"
        script = script.replace(". .venv/bin/activate && ", "").replace("127.0.0.1:8000", address)
        webhook = f"http://{address}/webhooks/billing"
        script = script.replace("send_event.py", f"send_event.py --url {webhook}")
        path = [self.processes.program.parent, Path(sys.executable).parent, os.environ["PATH"]]
        done = subprocess.run(
            ["sh", "-ec", script],
            cwd=self.folder,
            env=os.environ
            | {"PATH": os.pathsep.join(map(str, path)), "CELLSERVER_URL": self.store.url},
            text=True,
            capture_output=True,
        )
        assert done.returncode == 0 or not check, done.stdout + done.stderr
        return done.stdout + done.stderr

    def sign_up(self, name):
        return self.app.request(f"/accounts/{name}", "POST")

    def send(self, account, version, ends_at=None, plan="pro", secret="demo"):
        options = f"--version {version} --plan {plan} --started-at {self.start}"
        if ends_at:
            options += f" --ends-at {ends_at}"
        command = f"BILLING_SECRET={secret} python send_event.py {account} {options}"
        return self.paste(command, check=False).strip()

    def plans(self, account):
        """Return the ends of an account's assigned plans, where None is a plan without an end."""
        usage = pairs(self.store.call("CL.USAGE", f"org:{account}", "api"))
        assignments = map(pairs, usage["assignments"])
        return [a["ends_at"] for a in assignments if a["kind"] == "plan"]


def pairs(reply):
    return dict(itertools.batched(reply, 2, strict=True))


@pytest.fixture
def shop(processes, tmp_path):
    return Shop(processes, tmp_path / "plans")


def test_the_page(shop):
    tool("curl")
    requests = SIGN_UP.splitlines()[1] + "\n"
    steps = SIGN_UP, SUBSCRIBE + requests, CANCEL, REPAIR
    free, paid, cancelled, repaired = shop.paste("echo @\n".join(steps)).split("@\n")
    assert re.fullmatch(r" *1[0-4] 200\n *[1-5] 429\n", free)  # the bucket refills meanwhile
    assert paid.split() == ["ok", "15", "200"]
    assert "100000/month" in cancelled
    assert repaired == "1 of 1 subscriptions sent\n"
    [end] = shop.plans("acme")
    assert end >= shop.start + 30 * DAY


def test_the_latest_event_wins_in_any_order_and_at_once(shop):
    end = shop.start + 30 * DAY
    subscribed, cancelled, withdrawn, ended = (1, None), (2, end), (3, None), (4, shop.start - 1)
    histories = {
        "late": ([cancelled, subscribed], [end]),
        "twice": ([subscribed, cancelled, cancelled, subscribed], [end]),
        "withdrawn": ([subscribed, cancelled, withdrawn, cancelled], [None]),
        "ended": ([subscribed, cancelled, ended, withdrawn], []),
    }
    for account, (events, want) in histories.items():
        shop.sign_up(account)
        assert {shop.send(account, *event) for event in events} == {"ok"}
        assert shop.plans(account) == want, account
    shop.sign_up("racing")
    with ThreadPoolExecutor() as threads:
        threads.map(lambda event: shop.send("racing", *event), [subscribed, withdrawn, cancelled])
    assert shop.plans("racing") == [None]


def test_strangers_change_nothing(shop):
    key = shop.sign_up("acme").body.decode()
    assert shop.sign_up("acme").status == 409
    assert shop.sign_up("%7Bacme%7D").status == 422
    assert shop.send("acme", 1, secret="guess").startswith("401")
    assert shop.send("nobody", 1).startswith("404")
    assert shop.send("acme", 1, ends_at=shop.start * 1000).startswith("422")
    for headers in {}, {"X-API-Key": "guess"}:
        assert shop.app.request("/hello", headers=headers).status == 401
    assert shop.store.call("KEYS", "*org:*") == shop.store.call("KEYS", "*guess*") == []
    assert shop.app.request("/hello", headers={"X-API-Key": key}).status == 200
    assert [shop.sign_up(f"bot{i}").status for i in range(4)][-1] == 429


def test_events_during_an_outage_fail_and_are_repaired(shop):
    end = shop.start + 14 * DAY
    ends = {"retried": None, "bought": None, "trial": end}
    for account in ends:
        shop.sign_up(account)
    shop.store.kill()
    for account, ends_at in ends.items():
        assert shop.send(account, 1, ends_at).startswith("503")
    assert "0 of 3 subscriptions sent" in shop.paste(f"! {REPAIR}")
    shop.store = shop.serve(shop.store.port)
    assert shop.send("retried", 1) == "ok"
    assert (shop.plans("retried"), shop.plans("bought")) == ([None], [])
    shop.paste(REPAIR)
    assert [shop.plans(account) for account in ends] == [[None], [None], [end]]


def test_a_new_plan_needs_only_its_lines(shop):
    shop.sign_up("acme")
    assert re.match(r"503 .*unknown plan", shop.send("acme", 1, plan="team"))
    with (shop.folder / "policies.conf").open("a") as policies:
        policies.writelines(f"{line}\n" for line in re.findall(r"`(api:team .*?)`", PAGE))
    eventually(lambda: shop.send("acme", 1, plan="team") == "ok")
    assert "500000/month" in shop.paste("cellserver usage org:acme --policy api")
