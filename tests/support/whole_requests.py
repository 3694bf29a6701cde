"""Parses and answers a signed request at once, where a node works in steps."""

from dataclasses import fields

from node.api import routes
from node.records.actions import action_named
from node.records.records import Records
from node.scheduler import finish
from pledger.protocol.messages import Response
from pledger.protocol.signed_request import Check, OfStaff, SignedRequest, parse_request_envelope, records_in


def parse_request(data: bytes) -> SignedRequest:
    """Return a request, after the node's parser for its action has accepted the arguments."""
    envelope = parse_request_envelope(data)
    signed = {attribute.name: getattr(envelope, attribute.name) for attribute in fields(envelope)}
    if isinstance(form := action_named(envelope.name).form(envelope), Check):
        records_in(form)
    return SignedRequest(
        **signed, action=OfStaff(name=envelope.name, arguments=envelope.arguments, is_padded=False)
    )


def answer_request(records: Records, body: bytes, now_ms: int) -> Response:
    return finish(routes.answer_request_in_steps(records, body, now_ms, lambda _: None))
