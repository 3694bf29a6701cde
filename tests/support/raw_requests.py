"""Sends requests of staff with any arguments, as a changed program could, and returns the plain answer."""

from collections.abc import Mapping
from typing import Any

from pledger.protocol.messages import Procedure
from pledger.protocol.signed_request import Asker, OfStaff, send_signed, sign_as


def ask_staff(name: str, arguments: Mapping[str, Any], asker: Asker) -> Procedure[dict[str, Any]]:
    return (yield from send_signed(sign_as(OfStaff(name=name, arguments=arguments), asker), asker))
