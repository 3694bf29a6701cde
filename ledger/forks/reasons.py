"""The reasons for the repair of a log, in words for the status page and the auditor's report."""

from ledger.sentence import Sentence

KEY_STOLEN = "key_stolen"
ROOT_CHANGED = "root_changed"
AFTER_A_THEFT = frozenset({KEY_STOLEN, ROOT_CHANGED})
AFTER_A_LOSS = frozenset({"restored", "key_lost"})
"""The reasons with which a node may not have fetched the other agencies' logs again yet."""
REASON_TEXTS = {
    "fork": Sentence("the log had two histories"),
    "key_lost": Sentence("a key was lost"),
    KEY_STOLEN: Sentence("a key was stolen"),
    "restored": Sentence("the node was restored, or its database went back"),
    "wrong_hour": Sentence("the node's clock was wrong"),
    "invalid_tail": Sentence("the log ended with invalid entries"),
    ROOT_CHANGED: Sentence("the root key was changed"),
}
