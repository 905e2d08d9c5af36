#!/usr/bin/env python3
"""Moves callers' plans and usage from their credentials to the hashes that cellgate stores.

    hash-callers.py copy|delete KEY FILE [OPTION OF redis-cli]...

KEY is the descriptor's key in the rules, and FILE has one credential on each line, as callers send
it. The script needs redis-cli. In a cluster, run each step on every master.

1. While the rule says `hash: false`, run `copy`. It never overwrites a key.
2. Remove `hash: false` at once. Usage between these two steps is not carried over.
3. Put the hashes into whatever assigns plans, such as the file for `cellserver sync`.
4. Run `delete`. It removes only keys that have a copy.
5. Send BGREWRITEAOF to every node, and BGSAVE when that has ended. Restart cellgate, whose metrics
   can still have the credentials. They also remain in logs and backups, so replace them if you can.
"""

import base64
import hashlib
import re
import subprocess
import sys
from pathlib import Path


def hashed(value: bytes) -> bytes:
    return base64.urlsafe_b64encode(hashlib.sha256(value).digest()[:18])


def encoded(text: bytes, end: bytes) -> bytes:
    """Return a text as it is in cellgate's keys, where the byte `end` follows it."""
    if len(text) > 128:
        return encoded(text[:40], end) + b"%h" + hashed(text)
    return re.sub(rb"[^!-~]|[,%{}" + end + b"]", lambda c: b"%%%02X" % c[0][0], text)


def new_names(keys: list[bytes], entry_key: bytes, credentials: list[bytes]) -> dict[bytes, bytes]:
    """Return the name with a hash for each key that has one of the credentials."""
    of_policies = re.compile(rb"^(cl:\{(?:shadow:)?)([^}]+)(?=\}(?::|$))")
    of_rules = re.compile(rb"([:,]" + re.escape(encoded(entry_key, b"=")) + rb"=)([^,}]+)")
    names = {}
    for pattern, hashes in (
        (of_rules, {encoded(each, b","): hashed(each) for each in credentials}),
        (of_policies, {each: hashed(each) for each in credentials}),
    ):
        for key in keys:
            if (found := pattern.search(key)) and found[2] in hashes:
                names[key] = key[: found.start(2)] + hashes[found[2]] + key[found.end(2) :]
    return names


def redis_cli(options: list[str], commands: list[str]) -> list[str]:
    """Return the output's lines, in which a text is quoted as redis-cli also reads it."""
    lines = "".join(command + "\n" for command in commands)
    done = subprocess.run(
        ["redis-cli", "-c", "--no-raw", *options], input=lines, stdout=subprocess.PIPE, text=True
    )
    is_note = re.compile(r"-> Redirected|\([\d.]+s\)$").match
    replies = [line for line in done.stdout.splitlines() if not is_note(line)]
    errors = [line for line in replies if line.startswith("(error)") and "BUSYKEY" not in line]
    if done.returncode != 0 or errors or (commands and len(replies) != len(commands)):
        sys.exit(f"redis-cli has failed. {errors[0] if errors else ''}")
    return replies


def quoted(key: bytes) -> str:
    return '"' + "".join(f"\\x{byte:02x}" for byte in key) + '"'


def copy(options: list[str], names: dict[bytes, bytes]) -> None:
    ends = redis_cli(options, [f"PEXPIRETIME {quoted(old)}" for old in names])
    dumps = redis_cli(options, [f"DUMP {quoted(old)}" for old in names])
    restores = [
        f"RESTORE {quoted(new)} {max(0, int(end.split()[1]))} {dump} ABSTTL"
        for new, end, dump in zip(names.values(), ends, dumps, strict=True)
        if dump != "(nil)"  # it has expired meanwhile
    ]
    copied = redis_cli(options, restores).count("OK")
    print(f"Copied {copied} keys. {len(restores) - copied} had a copy already.")


def delete(options: list[str], names: dict[bytes, bytes]) -> None:
    exists = redis_cli(options, [f"EXISTS {quoted(new)}" for new in names.values()])
    copied = [old for old, reply in zip(names, exists, strict=True) if reply == "(integer) 1"]
    redis_cli(options, [f"DEL {quoted(old)}" for old in copied])
    print(f"Deleted {len(copied)} keys. Kept {len(names) - len(copied)} that have no copy.")


def main() -> None:
    steps = {"copy": copy, "delete": delete}
    if len(sys.argv) < 4 or sys.argv[1] not in steps:
        sys.exit(__doc__)
    step, entry_key, path, *options = sys.argv[1:]
    credentials = [line.strip() for line in Path(path).read_bytes().splitlines() if line.strip()]
    for number, credential in enumerate(credentials, 1):
        if len(credential) > 256 or b"}" in credential:
            print(f"Credential {number} is too long or has a brace: assign its plan yourself.")
    redis_cli(options, ["PING"])  # for a clear error
    scan = subprocess.run(["redis-cli", "--raw", *options, "--scan"], stdout=subprocess.PIPE)
    if scan.returncode != 0:
        sys.exit("redis-cli --scan has failed.")
    steps[step](options, new_names(scan.stdout.splitlines(), entry_key.encode(), credentials))


if __name__ == "__main__":
    try:
        main()
    except OSError as error:
        sys.exit(str(error))
