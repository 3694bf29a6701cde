"""Holds the dialogue of a repair at the terminal: asks for secrets, shows the plan, and asks once."""

import datetime
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path

import click

from cli.commands.agency.agency_prompts import (
    ask_root_key_file,
    lack_of_node_passphrase,
    lack_of_root_key,
    lack_of_root_passphrase,
    node_passphrase,
    unlock_root_key,
)
from cli.commands.agency.node_commands import NodeCommands
from cli.commands.agency.repair_outcome import (
    repair_options,
    show_lost_decisions,
    show_opening,
    show_plan,
    show_restored,
)
from cli.commands.agency.repair_steps import check_stolen_on
from cli.commands.agency.repair_text import describe_lost_decisions, describe_plan, plan_value
from cli.commands.agency.signed_records import decisions_of, needs_full_table, plan_table
from cli.commands.agency.source_text import (
    extent_text,
    fault_lines,
    offer_lines,
    replica_line,
    silent_lines,
    source_lines,
    time_text,
)
from cli.terminal import output
from cli.terminal.lacks import TYPED_WORDS, check_complete, lack_of_yes
from cli.terminal.options import NODE_PASSPHRASE_OPTION, now
from cli.terminal.prompts import check_wanted
from cli.wording.answer import Table
from ledger.log.layout import Progress
from ledger.sentence import Sentence
from node.admin.folder.keys import RootKey
from node.admin.repair.eras import EraDecision
from node.admin.repair.offers import Offers
from node.admin.repair.plan import (
    Backup,
    BetterReplica,
    Database,
    LostDecisions,
    NeedsStop,
    NewerReplica,
    NewKeys,
    Rebuild,
    RepairPlan,
    Replica,
    Step,
    Wishes,
)
from node.admin.repair.procedures import repair
from node.admin.repair.sources import FindBackup, HeldCopies, Sources
from node.admin.server.install import newest_service_backup
from node.api.listen_address import http_url
from pledger.base.files import PUBLIC_MODE, create_file
from pledger.base.system import as_caller, as_typed
from pledger.errors import Usage
from pledger.i18n import say, translated

_STEPS: Mapping[Step, Sentence] = {
    "downloading": Sentence("downloading the replica"),
    "unpacking": Sentence("unpacking the replica, and checking every row"),
    "fetching": Sentence("fetching the rest of the log from the other agencies"),
    "verifying": Sentence("verifying the replica's log"),
}


@dataclass(frozen=True, slots=True, kw_only=True)
class SecretFiles:
    """The files with the root key, and with the passphrases of the node's keys and of the root key."""

    root_key: Path | None
    passphrase: Path | None
    root_passphrase: Path | None


class Dialogue:
    """The `node.admin.repair.plan.Operator` at this terminal."""

    def __init__(
        self, wishes: Wishes, secrets: SecretFiles, *, yes: bool, stolen_on: datetime.date | None = None
    ) -> None:
        self.find_backup: FindBackup = newest_service_backup
        self._wishes = wishes
        self._secrets = secrets
        self._yes = yes
        self._stolen_on = stolen_on

    def run(self, *, draft: Path | None = None, rebuild: Rebuild | None = None) -> bool:
        """Repair, and print the result; return False, and print nothing, if the node needs no repair."""
        wishes = replace(self._wishes, rebuild=rebuild)
        try:
            result = repair(wishes, self)
        except NewerReplica as error:
            for line in self._newer_replica_lines(error.better):
                error.add_note(line)
            raise
        except NeedsStop as error:
            error.add_note(say("Nothing was changed. Next: {command}", NodeCommands(wishes.directory).repair))
            raise
        if isinstance(result, LostDecisions):
            show_lost_decisions(result, is_done=wishes.goal == "sign")
        elif result is None:
            return False
        elif wishes.goal != "sign":
            check_stolen_on(result.plan.decision.reason_code)
            if draft and result.draft:
                with as_caller():
                    create_file(draft, result.draft, mode=PUBLIC_MODE)
            show_plan(wishes, result.plan, self._stolen_on, draft)
        elif isinstance(result.plan.source, Database) and result.signed and result.outcome:
            value = plan_value(result.plan) | {"directory": str(wishes.directory)}
            show_opening(wishes.directory, result.signed, result.outcome, value, stolen_on=self._stolen_on)
        else:
            show_restored(wishes, result, self.passphrase())
        return True

    def now(self) -> datetime.datetime:
        """See `Operator`."""
        return now()

    def passphrase(self) -> str:
        """See `Operator`."""
        return self._passphrase

    def root_key(self) -> RootKey | None:
        """See `Operator`."""
        return self._root_key

    @cached_property
    def _passphrase(self) -> str:
        self._check_passphrases()
        is_new = isinstance(self._wishes.source, NewKeys)
        return node_passphrase(self._wishes.directory, self._secrets.passphrase, is_new=is_new)

    @cached_property
    def _root_key_file(self) -> Path | None:
        return None if self._wishes.goal == "draft" else self._secrets.root_key or ask_root_key_file()

    @cached_property
    def _root_key(self) -> RootKey | None:
        passphrase_file = self._secrets.root_passphrase
        is_locked = any(lack_of_root_passphrase(passphrase_file)) and not output.is_attended()
        if self._root_key_file is None or (is_locked and self._wishes.goal == "preview"):
            return None
        self._check_passphrases()
        return unlock_root_key(self._root_key_file, passphrase_file)

    def _check_passphrases(self) -> None:
        """Name all that is missing if a passphrase is. Otherwise the plan comes before ``--yes``."""
        secrets = self._secrets
        has_file = secrets.root_key is not None
        node = list(lack_of_node_passphrase(self._wishes.directory, secrets.passphrase))
        root = list(lack_of_root_key(has_file=has_file, root_passphrase_file=secrets.root_passphrase))
        if self._wishes.goal == "sign" and (node or (root and has_file)):
            check_complete([*node, *root, *lack_of_yes(yes=self._yes)])

    def review_registrars(self, in_doubt: Mapping[bytes, int], decision: EraDecision) -> EraDecision:
        """Name the registrars that a new root key would drop, and let a person confirm each."""
        output.remark_parts(
            say(
                "This folder does not know these registrars. Unless you confirm them (--registrar KEY), they "
                "are dropped, and the records made under their grants become disputed."
            ),
            Table(
                columns=[say("registrar keys"), say("grants")],
                rows=[[key.hex(), grants] for key, grants in in_doubt.items()],
            ),
        )
        asks = output.is_attended() and not self._yes and self._wishes.goal != "preview"
        if decision.drops_other_registrars or not asks:
            return decision
        question = Sentence("Is {key} your own registrar, and has its key never been stolen?")
        own = [key for key in in_doubt if output.ask_yes(say(question, key.hex()))]
        return replace(decision, registrars=[*decision.registrars, *own], drops_other_registrars=True)

    def see_sources(self, held: HeldCopies, sources: Sources | None) -> None:
        """See `Operator`."""
        output.remark(*source_lines(sources), *silent_lines(held))

    def see_replicas(self, offers: Offers, without: Sequence[str]) -> None:
        """See `Operator`."""
        output.remark(*offer_lines(offers, without))

    def see_faults(self, offers: Offers) -> None:
        """See `Operator`."""
        output.remark(*fault_lines(offers))

    def see_warning(self, warning: str) -> None:
        """See `Operator`."""
        output.remark(say("warning: {text}", translated(warning)))

    @contextmanager
    def step(self, step: Step) -> Iterator[Progress]:
        """See `Operator`."""
        output.remark(_STEPS[step])
        with output.progress() as progress:
            yield progress

    def approve(self, plan: RepairPlan | LostDecisions, earlier: RepairPlan | None = None) -> None:
        """Show a plan, also with ``--yes``, and ask. Ask again only if a decision has changed."""
        if isinstance(plan, LostDecisions):
            output.remark_parts(*describe_lost_decisions(plan))
            check_wanted(say("Tell the schools, and end the doctor's finding?"), yes=self._yes)
            return
        if earlier and earlier.era and plan.era:
            if (decisions_of(plan.era), plan.doubts) == (decisions_of(earlier.era), earlier.doubts):
                if _tables(plan) != _tables(earlier):
                    output.remark_parts(say("The plan has been brought up to date."), *_tables(plan))
                return
            output.remark(say("The plan has changed in the meantime."))
        check_stolen_on(plan.decision.reason_code)
        self._check_passphrases()
        if plan.better:
            output.remark("the replica has all that this backup has, and its restore may pause nothing:")
            output.remark(f"  {self._replica_command(plan.better)}")
        output.remark_parts(*describe_plan(plan))
        if plan.era and self._root_key_file is None:
            raise Usage(
                "a new era needs the root key: add --root-key FILE. If the key must stay off this machine, "
                "start with: pledger repair {options} -o era.draft",
                repair_options(self._wishes, plan, self._stolen_on),
            )
        output.remark_parts(*_tables(plan))
        if question := self._question(plan):
            check_wanted(question, yes=self._yes)

    def _question(self, plan: RepairPlan) -> str | None:
        """Return the question about a plan. A named backup that replaces nothing needs none."""
        directory = self._wishes.directory
        agency = plan.config.agency
        match plan.source:
            case Database():
                return f"Open a new era of {agency}'s log? This cannot be undone."
            case Replica():
                return f"Restore the node in {directory} as it was on {time_text(plan.made_s or 0)} UTC?"
            case NewKeys():
                return (
                    f"Make new keys for {agency}? The old files in {directory} are moved to {plan.lost_name}."
                )
            case Backup():
                moved = f"Move the node's files in {directory.resolve()} to {plan.lost_name}"
                if plan.lost_name:
                    return f"{moved}, and restore the backup?"
                is_named = self._wishes.source is not None or self._wishes.is_restore
                return None if is_named else f"Restore the node in {directory} from that backup?"

    def _newer_replica_lines(self, better: BetterReplica) -> list[str]:
        """Show both sources, with a command for each."""
        context = click.get_current_context()
        typed = [*context.command_path.split(), *context.meta[TYPED_WORDS]]
        return [
            f"the backup: {better.file}, of {time_text(better.made_s)} UTC{extent_text(better.backup)}",
            replica_line(better.held),
            "To take the newer one, type:",
            f"  {self._replica_command(better)}",
            "After a break-in, the newer one is the thief's. To give it up, type:",
            f"  {as_typed([*typed, '--ignore-replicas'])}",
        ]

    def _replica_command(self, better: BetterReplica) -> str:
        """Return the command that restores the newest source. A lost folder gets the backup's addresses."""
        secrets = self._secrets
        words: list[object] = [*click.get_current_context().command_path.split()]
        words += ["--dir", self._wishes.directory, "--root-key", secrets.root_key or "ROOT_KEY"]
        if better.holder:
            url, ledger_id = better.holder
            words += ["--from", url, "--ledger", ledger_id.hex()]
        if settings := better.settings:
            listen = http_url(settings.host, settings.port).removeprefix("http://")
            words += ["--url", settings.url, "--listen", listen]
        words += [NODE_PASSPHRASE_OPTION, secrets.passphrase] if secrets.passphrase else []
        words += ["--root-passphrase-file", secrets.root_passphrase] if secrets.root_passphrase else []
        return as_typed([*words, *(["--yes"] if self._yes else [])])


def _tables(plan: RepairPlan) -> list[Table]:
    """Return the table of what the root key will sign, if it signs."""
    if plan.era is None:
        return []
    return [plan_table(plan.era, is_full=needs_full_table(plan.config, plan.decision.reason_code))]
