"""Makes the requests that a family's page makes."""

from collections.abc import Mapping
from typing import Any

from pledger.protocol.messages import Procedure
from pledger.protocol.signed_request import Asker, OfFamily, send_signed, sign_as


def ask_family(name: str, arguments: Mapping[str, Any], asker: Asker) -> Procedure[dict[str, Any]]:
    """Return the answer to a family's request; raise `ProblemAnswer` if the node refuses."""
    return (yield from send_signed(sign_as(OfFamily(name=name, arguments=arguments), asker), asker))
