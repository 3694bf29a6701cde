"""Parses and answers a signed request at once, where a node works in steps."""

from dataclasses import fields

from node.api import routes
from node.records.actions import action_named
from node.records.records import Records
from node.scheduler import finish
from pledger.protocol.messages import Response
from pledger.protocol.signed_request import SignedRequest, parse_request_envelope


def parse_request(data: bytes) -> SignedRequest:
    """Return a request whose ``action`` is what the table of actions makes of the arguments."""
    envelope = parse_request_envelope(data)
    signed = {attribute.name: getattr(envelope, attribute.name) for attribute in fields(envelope)}
    return SignedRequest(**signed, action=action_named(envelope.name).form(envelope))


def answer_request(records: Records, body: bytes, now_ms: int) -> Response:
    return finish(routes.answer_request_in_steps(records, body, now_ms, lambda _: None))
