"""Rate limits that are shared through cellserver.

    limiter = Limiter("redis://127.0.0.1:6379")
    decision = limiter.check("alice", Limit("login", "5/15m log"))

The modules asgi, wsgi, fastapi, flask, django and drf turn decisions into HTTP responses.
"""

from ._decision import Decision, Limit, Policy, Refused, Status
from ._errors import StoreError
from ._http import EXPOSE_HEADERS, response_headers
from ._keys import ClientAddress, Header, address_key
from ._limiter import Limiter
from ._reservation import Reservation
from ._rule import Rule

__version__ = "1.2.0"

__all__ = [
    "EXPOSE_HEADERS",
    "ClientAddress",
    "Decision",
    "Header",
    "Limit",
    "Limiter",
    "Policy",
    "Refused",
    "Reservation",
    "Rule",
    "Status",
    "StoreError",
    "address_key",
    "response_headers",
]
