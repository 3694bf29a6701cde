"""Parses and answers a signed request at once, where a node works in steps."""

from node.api import routes
from node.records.records import Records
from node.turns import finish
from pledger.protocol.messages import Response
from pledger.protocol.signed_request import SignedRequest, parse_action_of, parse_request_envelope


def parse_request(data: bytes) -> SignedRequest:
    return parse_action_of(parse_request_envelope(data))


def answer_request(records: Records, body: bytes, now_ms: int) -> Response:
    return finish(routes.answer_request_in_steps(records, body, now_ms, lambda _: None))
