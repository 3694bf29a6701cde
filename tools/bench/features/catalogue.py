"""Lists all features in the order in which they run, and says why the others are not timed.

A later feature finds what the earlier ones have left. The office opens only after the commands, because it
would react to each of them. Families come after both, because they hide and erase records.
"""

from collections.abc import Mapping

from tools.bench.features import calls, commands, family, pages
from tools.bench.features.feature import Interface

FEATURES = (*calls.FEATURES, *commands.FEATURES, *pages.FEATURES, *family.FEATURES, pages.FETCH)

_BEFORE = "It runs before the school has any pupil."
_NO_RECORDS = "It handles keys, settings or rosters, and reads no record."
_AFTER_LOSS = "It needs a node that has lost data, or a workspace with damaged or doubtful entries."
_TWO_AGENCIES = "It needs a second agency or a club."
_ONE_VALUE = "It notes a single choice, and leads to a page that is timed."

UNTIMED: Mapping[Interface, Mapping[str, tuple[str, ...]]] = {
    Interface.API: {},
    Interface.COMMAND: {
        _BEFORE: ("init", "agency new", "node install", "node tweetnacl"),
        _NO_RECORDS: (
            "agency card",
            "agency confirm",
            "agency passphrase",
            "agency post",
            "agency sign",
            "roster draft",
            "roster leave",
            "roster resume",
            "roster show",
            "roster vote",
        ),
        _AFTER_LOSS: ("outbox discard", "outbox only-here", "repair", "repair show", "staff give-up"),
        "It has its own sample school.": ("demo", "demo fork"),
        "It keeps running. Another part of the benchmark times its start.": ("node run", "office"),
        "It needs a stopped node, and PostgreSQL.": ("node store copy",),
        "It reads what only releases before 0.6.0 could store.": ("workspace proposals",),
    },
    Interface.OFFICE: {
        _BEFORE: ("first", "first/backup", "first/key", "first/look"),
        _AFTER_LOSS: (
            "hidden/decide",
            "pupils/{pupil}/resume",
            "restore/certificates",
            "restore/confirm",
            "restore/slips",
            "signed/discard",
        ),
        _TWO_AGENCIES: ("colleagues/names", "colleagues/take", "shared/destroyed"),
        _ONE_VALUE: ("backup/later", "language", "news/read", "offline", "quit"),
        "It only redirects, or shows the progress of a task that is timed.": ("", "work/{number}"),
        "It is `check` for somebody without the passphrase.": ("check/{number}", "check/found/{name}"),
        "It is `import` with another encoding.": ("import/read",),
        "It is `outbox send`, which an open office does by itself.": ("signed/send",),
        "It is `outbox send` after the signing of a list, which are both timed.": ("signed/rest",),
        "It is a step of `workspace colleagues`, which is timed as a command.": (
            "colleagues/add",
            "colleagues/code",
            "colleagues/end",
            "colleagues/lost",
            "colleagues/folder",
            "colleagues/join",
            "colleagues/name",
        ),
        "It needs a colleague's request, or a feed's doubtful row.": ("confirm/{waiting}", "journal/decide"),
        "It is another way to correct a record or to print a slip, which are timed.": (
            "enrolments/correct",
            "pupils/{pupil}/both/{record}",
            "pupils/{pupil}/slip/renamed",
        ),
        "It does for a single record or year what is timed for all.": (
            "pupils/{pupil}/record/{record}/again",
            "pupils/{pupil}/record/{record}/certificates",
            "pupils/{pupil}/years/{year}",
        ),
        "It returns a single stored file.": (
            "settings/emblem",
            "pupils/{pupil}/record/{record}/download",
            "pupils/{pupil}/record/{record}/scan",
        ),
    },
    Interface.FAMILY: {
        _TWO_AGENCIES: ("allow",),
        _AFTER_LOSS: ("resume",),
        "It is `shown` and then `award`, which are timed.": ("named_award",),
    },
}
"""For each interface, the reasons why something is not timed, with all to which they apply."""
