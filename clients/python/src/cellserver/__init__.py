"""Rate limits that are shared through cellserver.

    limiter = Limiter("redis://127.0.0.1:6379")
    decision = limiter.check("alice", Limit("login", "5/15m log"))

The modules asgi, wsgi, fastapi and drf turn decisions into HTTP responses.
"""

from ._connect import StoreError
from ._decision import Decision, Limit, Policy, Status
from ._http import response_headers
from ._keys import ClientAddress, Header
from ._limiter import Limiter
from ._rule import Rule

__version__ = "0.4.0"

__all__ = [
    "ClientAddress",
    "Decision",
    "Header",
    "Limit",
    "Limiter",
    "Policy",
    "Rule",
    "Status",
    "StoreError",
    "response_headers",
]
