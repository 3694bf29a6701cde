"""The invented agencies and schools of the demonstration, and their sample lists."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from ledger.schema.vocabulary import UnitDetails

SAMPLES = Path(__file__).parent
AGENCIES = ("district", "sport", "centre")
NOTICE = b"What is recorded about your child, why, and how to say no.\n"


class DemoSchool(NamedTuple):
    """A school of an agency, and the sample lists that its clerk records."""

    agency_title: str
    unit: str
    about: UnitDetails
    samples: Sequence[str]
    """The class list, then lists about the pupils of the class."""


class Country(NamedTuple):
    """The schools and sample lists for one of the package's record schemas."""

    name: str
    folder: Path
    schools: Mapping[str, DemoSchool]
    """The school of each agency."""
    club: DemoSchool
    """The sample pupil's club, which the district registers beside her school."""
    pupil: str
    """Local id of the pupil whose family decides about its records."""
    classmate: str
    """Local id of a pupil with an award, whose slip the visitor can open."""
    contest: str
    """A contest that this pupil wins during the demonstration."""
    prize: str
    """The result of the awards that are recorded during the demonstration."""
    newcomer: str
    """The name of the pupil who is enrolled on one side of a fork."""
    spare_sample: str
    """A list that the visitor can import in the office."""


RUSSIA = Country(
    name="russia",
    folder=SAMPLES,
    schools={
        "district": DemoSchool(
            "Управление образования Светлоозёрска",
            "school-7",
            UnitDetails(title="Средняя школа № 7", town="Светлоозёрск", telephone="+7 000 555-01-07"),
            ["roster", "results", "attendance", "awards"],
        ),
        "sport": DemoSchool(
            "Комитет по спорту Светлоозёрска",
            "club-3",
            UnitDetails(title="Спортивная школа «Волна»", town="Светлоозёрск", telephone="+7 000 555-03-77"),
            ["roster-sport", "sport-federation", "gto-federation", "certificates-sport"],
        ),
        "centre": DemoSchool(
            "Управление культуры Светлоозёрска",
            "centre-2",
            UnitDetails(
                title="Музыкальная школа им. М. И. Глинки", town="Светлоозёрск", telephone="+7 000 555-08-42"
            ),
            ["roster-centre", "courses-centre"],
        ),
    },
    club=DemoSchool(
        "Управление образования Светлоозёрска",
        "club-5",
        UnitDetails(title="Клуб плавания «Дельфин»", town="Светлоозёрск", telephone="+7 000 555-05-19"),
        [],
    ),
    pupil="7a-01",
    classmate="7a-03",
    contest="Кенгуру",
    prize="Победитель",
    newcomer="Развилкин Лев",
    spare_sample="sport.csv",
)
ENGLAND = Country(
    name="england",
    folder=SAMPLES / "england",
    schools={
        "district": DemoSchool(
            "Wrenshire County Council",
            "oakfield",
            UnitDetails(title="Oakfield Community School", town="Marlbrook", telephone="01632 960 214"),
            ["roster", "gcse-grades", "a-level-grades", "awards"],
        ),
        "sport": DemoSchool(
            "Wrenshire Sport Partnership",
            "riverside-club",
            UnitDetails(title="Marlbrook Swimming Club", town="Marlbrook", telephone="01632 960 377"),
            ["roster-sport", "sport"],
        ),
        "centre": DemoSchool(
            "Wrenshire Music Service",
            "music-centre",
            UnitDetails(title="Hartwell School of Music", town="Hartwell", telephone="01632 960 842"),
            ["roster-centre", "courses"],
        ),
    },
    club=DemoSchool(
        "Wrenshire County Council",
        "dolphins",
        UnitDetails(title="Marlbrook Dolphins", town="Marlbrook", telephone="01632 960 519"),
        [],
    ),
    pupil="10a-01",
    classmate="10a-04",
    contest="Bebras",
    prize="Gold",
    newcomer="Forkbeard Sven",
    spare_sample="french.csv",
)
COUNTRIES = {country.name: country for country in (RUSSIA, ENGLAND)}
