"""Saves a backup of the workspace, and restores a backup after damage or on a new computer.

The user types a folder, and neither downloads nor uploads a file, because a backup can be larger than the
memory that the office should use. These pages also work when the database is damaged.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from datetime import date

from cli.office.pages.setup import only_without_key
from cli.office.parts.backup_folder import NEXT_PAGES, Postponed, question_page
from cli.office.web.errors import describe_error, news_line
from cli.office.web.jobs import Work
from cli.office.web.responses import Answer, ErrorMessage, GoTo, Message, Page, PageRequest, page
from cli.office.web.routes import Job, Routes
from cli.office.web.state import Office
from cli.terminal.output import text_of
from ledger.crypto import SigningKey
from ledger.errors import LedgerError
from pledger.errors import CellProblem, DamagedWorkspace, Undone
from pledger.i18n import say
from pledger.workspace.backup.renewal import choose_backup_folder
from pledger.workspace.backup.restore import Restorer
from pledger.workspace.backup.save import make_backup
from pledger.workspace.store.encrypted import SealedStore
from pledger.workspace.store.from_node.missing import MISSING, NAMES_ONLY
from pledger.workspace.store.local.backup_folder import LAST_BACKUP, backup_folder
from pledger.workspace.sync.catch_up import catch_up
from pledger.workspace.sync.colleagues.completeness import queue_pupils
from pledger.workspace.sync.colleagues.unknown_pupils import ask_about_pupils, lacks_pupils

routes = Routes()


@routes.get("backup", needs_node=False)
def show_backup(office: Office, request: PageRequest) -> Answer:
    """Show the forms that save and restore a backup."""
    return _page(office)


@routes.form("backup/folder/{then}")
def choose_folder(office: Office, request: PageRequest) -> Job:
    """Ask for the backup folder, write the backup there, and go on to the page that the user wanted."""
    then = request.text("then") if request.text("then") in NEXT_PAGES else "classes"
    if "folder" not in request.fields:
        return question_page(then)
    folder = request.path("folder")
    session = yield say("Saving the backup")
    warnings = tuple(
        CellProblem(file="", text=news_line(one)) for one in choose_backup_folder(session, folder)
    )
    text = say("From now on the backup is kept up to date in {path}", folder)
    return GoTo(NEXT_PAGES[then], Message(text, "wait" if warnings else "good", warnings))


@routes.post("backup/later")
def postpone(office: Office, request: PageRequest) -> Answer:
    """Ask for the backup folder again only after the office has been locked."""
    office.keep(Postponed(office.lock_count), Postponed.__name__)
    return GoTo("classes")


@routes.post("backup/save")
def save(office: Office, request: PageRequest) -> Job:
    """Write a backup into the typed folder."""
    session = yield say("Saving the backup")
    try:
        path = make_backup(session, request.path("folder"))
        return _page(office, lines=[say("The backup is saved: {path}", path)])
    except LedgerError as error:
        return _page(office, error=_describe(error), typed={"folder": request.text("folder")})


@routes.post("backup/fetch")
def fetch_again(office: Office, request: PageRequest) -> Job:
    """Start downloading the records that this computer lacks. `OutboxSender` fetches the later batches."""
    session = yield say("Fetching pupils' records")
    queue_pupils(session, session.settled.all_pseudonyms())
    if error := catch_up(session, "first_records").recovery_error:
        raise error
    ask_about_pupils(session, from_start=True)
    missing = MISSING.read(session.store)
    if missing.waiting or missing.failed or lacks_pupils(session):
        return GoTo("classes")
    if NAMES_ONLY.read(session.store):
        text = say("For some people you were given only their names, so their records were not downloaded.")
        return GoTo("classes", Message(text))
    return GoTo(
        "classes", Message(say("This computer now has all the records that you are allowed to read."))
    )


@routes.post("backup/back", needs_node=False)
def restore(office: Office, request: PageRequest) -> Answer:
    """Restore the backup at the typed path.

    On a computer without a key, also unlock the office with the backup's passphrase.
    """
    signer = office.signer
    passphrase = next(iter(request.texts("passphrase")), "")

    def own_key() -> SigningKey:
        """Return the unlocked staff key.

        Raise `Undone` if there is none: a user without the passphrase must not change a workspace that was
        created in the meantime.
        """
        if signer is None:
            raise Undone("this computer already has a key: enter your passphrase first")
        return signer

    def do(shown: Work) -> Answer:
        restorer = Restorer(
            home=office.home,
            screen=shown,
            now=office.now,
            own_key=own_key,
            passphrase=lambda: passphrase,
            cancel=shown.cancel,
        )
        try:
            result = restorer.put_back(request.path("backup"))
        except LedgerError as error:
            return _page(office, error=_describe(error), typed={"backup": request.text("backup")})
        office.note_fault(None)
        if signer is None:
            office.unlock(passphrase)
        return _page(office, lines=result.lines())

    if signer is None:
        return GoTo(f"check/{office.visitors.begin(say('Restoring the backup'), do).number}")
    office.worker.cancel_silent()
    return GoTo(f"apart/{office.apart.begin(say('Restoring the backup'), do).number}")


def _describe(error: LedgerError) -> ErrorMessage:
    """Describe an error for the page. An `Undone` error keeps its message, which names the failed step."""
    return ErrorMessage(text=text_of(error)) if isinstance(error, Undone) else describe_error(error)


def _page(
    office: Office,
    *,
    lines: Sequence[str] = (),
    error: ErrorMessage | None = None,
    typed: Mapping[str, str] | None = None,
) -> Page:
    """Return the page with all forms. ``typed`` has the path that led to ``error``, by its field."""
    workspace = office.workspace
    signer = office.signer
    last = tuple[str, ...]()
    renewed_in = None
    if workspace and signer:
        with suppress(DamagedWorkspace):  # this page must work, so that the user can restore
            store = SealedStore(workspace.database_path, signer)
            last = LAST_BACKUP.read(store)
            renewed_in = backup_folder(store)
    folder, day = last or ("", "")
    return page(
        "backup.html",
        is_new=signer is None,
        folder=folder,
        renewed_in=renewed_in or "",
        last_day=date.fromisoformat(day) if day else None,
        lines=lines,
        error=error,
        typed=typed or {},
    )


routes.get("first/backup", is_free=True)(only_without_key(show_backup))
routes.post("first/backup", is_free=True)(only_without_key(restore))
