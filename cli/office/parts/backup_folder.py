"""Decides when the office asks for the backup folder instead of showing a page."""

from typing import NamedTuple

from cli.office.web.responses import Page, page
from cli.office.web.state import Office
from pledger.workspace.sync.colleagues.second_place import has_own_pupils, has_second_place, may_enrol

NEXT_PAGES = {"classes": "classes", "add": "add", "list": "import/class-list", "backup": "backup"}
"""The pages that can follow the question, by their names in its address."""


class Postponed(NamedTuple):
    """The user has put the question off until `Office.lock_count` changes."""

    lock_count: int


def question_page(then: str) -> Page:
    """Return the page that asks for the backup folder, and leads to one of the `NEXT_PAGES`."""
    return page("backup_folder.html", then=then)


def question_before_enrolment(office: Office, then: str) -> Page | None:
    """Return the question if nobody may be enrolled without a backup folder; else None."""
    view = office.view()
    is_ready = may_enrol(view.workspace, view.store, view.register, office.today)
    return None if is_ready else question_page(then)


def question_about_unsaved_names(office: Office) -> Page | None:
    """Return the question if the workspace has pupils but no second place, unless it was put off."""
    view = office.view()
    if (
        office.kept(Postponed.__name__, Postponed) == Postponed(office.lock_count)
        or not has_own_pupils(view.workspace.settings, view.register)
        or has_second_place(view.workspace, view.store, office.today)
    ):
        return None
    return question_page("classes")
