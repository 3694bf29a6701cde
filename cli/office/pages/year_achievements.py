"""Shows a printable table that counts the school's achievements in a school year."""

from cli.office.pages.pupils import NOTHING
from cli.office.web.responses import Answer, PageRequest, page
from cli.office.web.routes import Routes
from cli.office.web.state import Office
from ledger.schema.record_types import starts_in
from pledger.workspace.model.gradebook import year_before
from pledger.workspace.view.achievements import count_achievements

routes = Routes()
EARLIEST_YEAR = 1999
"""Without years of study, the list goes back to this year, or as far as a kind of achievement is kept."""


@routes.get("achievements")
@routes.get("achievements/{year}")
def show_year(office: Office, request: PageRequest) -> Answer:
    """Show the counts of achievements for the school year in the URL, or for the current year."""
    view = office.asked_view().view
    year = request.text("year").replace("-", "/") or office.school_year
    enrolments = (pupil.first_enrolment for pupil in view.register.pupils.values())
    # An achievement may be as old as the pupil's first year at any school.
    starts = (
        int(starts_in(first.year)) - max(first.level - 1, 0) for first in enrolments if first and first.day
    )
    kept = [kind.earliest_year for kind in view.record_schema.kinds.values() if kind.is_achievement]
    first_year = (
        min(starts, default=office.today.year) if office.offers("classes") else min([EARLIEST_YEAR, *kept])
    )
    years = [office.school_year, year_before(office.school_year)]
    while int(starts_in(years[-1])) > first_year:
        years.append(year_before(years[-1]))
    if year not in years:
        return NOTHING
    return page("year_achievements.html", year=year, years=years, counted=count_achievements(view, year))
