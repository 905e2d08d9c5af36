"""Stands in for a billing system: signs one event, and sends it to the application's webhook."""

import argparse
import hmac
import json
import os
import sys
import urllib.error
import urllib.request

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("account")
parser.add_argument("--version", type=int, required=True, help="rises with each change")
parser.add_argument("--plan", default="pro")
parser.add_argument("--started-at", type=int, required=True, help="a Unix time")
parser.add_argument("--ends-at", type=int, help="a Unix time, for a trial or a cancellation")
parser.add_argument("--url", default="http://127.0.0.1:8000/webhooks/billing")
event = vars(parser.parse_args())
url = event.pop("url")

body = json.dumps(event).encode()
signature = hmac.digest(os.environ["BILLING_SECRET"].encode(), body, "sha256").hex()
headers = {"Content-Type": "application/json", "X-Signature": signature}
try:
    with urllib.request.urlopen(urllib.request.Request(url, body, headers)) as response:
        print(response.read().decode(), end="")
except urllib.error.HTTPError as error:
    sys.exit(f"{error.code} {error.read().decode()}")
