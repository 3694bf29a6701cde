"""Puts the doctor's findings into words: what is wrong, and the command that mends it."""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

from cli.terminal.node_commands import NodeCommands
from ledger.sentence import Sentence, restore_sentence
from node.admin.doctor import Examination
from node.service.health import HealthFinding
from pledger.i18n import say, translated

DOCTOR = {
    "copy": Sentence("another copy of this node answers at {detail}, where staff and agencies look for it"),
    "settings": Sentence("the settings are invalid: {detail}"),
    "roster": Sentence("the roster or the log's opening is invalid: {detail}"),
    "rival_roster": Sentence("the ledger has two rosters of one number, and so two histories: {detail}"),
    "dropped": Sentence(
        "this agency has left the ledger, and takes nothing new. While its node runs, families can still "
        "read, say no, erase and undo, and staff can read until their rights end: {detail}"
    ),
    "keys": Sentence("the node's keys cannot be used: {detail}"),
    "keys_behind": Sentence(
        "the content of {detail} entries is missing, or cannot be opened because keys.db is older than log.db"
    ),
    "schools_wait": Sentence(
        "the node may have forgotten what families said, so slips can only say no, shares and links show "
        "nothing, and no erasure is carried out at: {detail}"
    ),
    "disk": Sentence("nothing more can be recorded, and nothing recorded is lost: {detail}"),
    "owner": Sentence(
        "files that the node may need belong to another user than the agency's directory: {detail}"
    ),
    "start": Sentence("the node has to be started: {detail}"),
    "restored": Sentence(
        "this is not the database that the node last wrote, so the node writes no more to this era of its "
        "log: {detail}"
    ),
    "moved": Sentence("this node was moved or copied, and records nothing yet: {detail}"),
    "clock": Sentence("this computer's clock is wrong: {detail}"),
    "busy": Sentence("another process is in the way: {detail}"),
    "forked": Sentence("the log has forked, and nothing is lost: {detail}"),
    "address": Sentence("an address does not lead to its node: {detail}"),
    "new_address": Sentence("these agencies do not fetch this node's log from its new address: {detail}"),
    "certificate": Sentence("this node's certificate has to be renewed: {detail}"),
    "waits": Sentence(
        "the node records nothing until enough other agencies have said how much of its log they have; no "
        "answer from {detail}"
    ),
    "witness": Sentence("this node's new witness key and other new keys wait for each other: {detail}"),
    "outside_witness": Sentence("an outside witness does not cosign this log: {detail}"),
    "upgrade": Sentence("this version cannot read the newest entries of: {detail}"),
    "others": Sentence("something is missing from other agencies: {detail}"),
    "agencies": Sentence("other agencies do not work properly: {detail}"),
    "proxy": Sentence(
        "requests come through a proxy at {detail} that the settings do not name, so all visitors count as "
        "one, and one of them can lock out the rest"
    ),
    "notify": Sentence("the last alert was not delivered: {detail}"),
    "held": Sentence("the node records nothing now: {detail}"),
    "file": Sentence("a file is damaged or gone, and its copy from the last backup mends it: {detail}"),
    "damaged": Sentence("stored data is damaged: {detail}"),
    "spare": Sentence("a file is damaged, and the node can do without it: {detail}"),
    "root_key": Sentence("this copy of the root key is damaged: {detail}"),
    "backup": Sentence("a new backup is needed: {detail}"),
    "backup_place": Sentence("the backups are not safe: {detail}"),
    "left_over": Sentence(
        "old databases or keys are still on the disk, and no erasure reaches them: {detail}"
    ),
}
"""State of a node to the sentence that explains the problem."""

_REPAIR = Sentence("pledger repair --dir {dir}")
DOCTOR_DO = {
    "copy": Sentence(
        "keep that copy, and stop this one for good: {stop}. Then ask the doctor on the other machine. If "
        "this copy is the one to keep, stop the other one instead"
    ),
    "settings": Sentence("correct the file as described, then: pledger node doctor --dir {dir}"),
    "settings_copy": Sentence(
        "correct the file as described, or take the version of the last backup: {command}"
    ),
    "roster": Sentence(
        "install the signed roster: pledger roster finish roster.json SIGNATURES --dir {dir}; if its files "
        "are damaged, copy the folder roster from another agency's node (pledger export)"
    ),
    "join": Sentence("go on joining: pledger join --dir {dir}"),
    "rival_roster": Sentence(
        "send the folders roster and rivals in {dir} to all agencies and auditors: they are the evidence. "
        "Hand out invitations, which name the true history: pledger invite --dir {dir}. When the matter is "
        "settled, move the folder rivals away, and start the node again"
    ),
    "dropped": Sentence(
        "keep the node and its backups running. For a copy of the public logs: pledger export --from {url} "
        "-o archive.zip"
    ),
    "keys": Sentence("restore the node: {restore}"),
    "passphrase": Sentence(
        "the keys are fine. Put their passphrase into {dir}.passphrase, then: pledger node doctor --dir {dir}"
    ),
    "keys_behind": Sentence(
        "keep the node running. The staff who recorded the content open pledger office or type pledger "
        "outbox send, which sends it again. The registrar's next pledger staff grant sends the content of "
        "grants"
    ),
    "schools_wait": Sentence(
        "keep the node running. Each clerk of these schools opens pledger office or types pledger outbox "
        "send. If a clerk's computer or right is gone, two of the school's staff confirm the list of slips "
        "in pledger office. Then: pledger node doctor --dir {dir}"
    ),
    "disk": Sentence("fix the problem above, then: pledger node doctor --dir {dir}"),
    "owner": Sentence("as root: chown -R --reference={dir} {dir}, then: pledger node doctor --dir {dir}"),
    "start": Sentence("{start}"),
    "restored": _REPAIR,
    "forked": _REPAIR,
    "repair": _REPAIR,
    "reject_late": Sentence("a new era sets them aside: pledger repair --dir {dir} --reason fork"),
    "restore": Sentence("restore the node: {restore}"),
    "lost_folder": Sentence("if --dir is right and the folder is lost, restore the node: {restore}"),
    "moved": Sentence("if no other copy of the node runs or is newer: {moved}"),
    "clock": Sentence("timedatectl set-ntp true, then: pledger node doctor --dir {dir}"),
    "wrong_hour": Sentence(
        "compare this computer's clock with another. If it is wrong: timedatectl set-ntp true. If it is "
        "right, it was wrong when the log was written: pledger repair --dir {dir} --reason wrong_hour"
    ),
    "busy": Sentence("wait a moment; if nothing changes, end that process, then: {start}"),
    "address": Sentence(
        "correct the URL in node.toml, or have the web server in front of that node fixed; the nodes "
        "themselves may be running. Then: pledger node doctor --dir {dir}"
    ),
    "sign_address": Sentence("sign the new address: {command}"),
    "new_address": Sentence(
        "check that the address works from outside. If it does, their operators write this line under "
        "[peers] in node.toml, and restart their nodes: {command}"
    ),
    "certificate": Sentence(
        "renew it and let the web server read it (certbot renew, then nginx -s reload); then: "
        "pledger node doctor --dir {dir}"
    ),
    "proxy": Sentence("write {command} into node.toml, then: {restart}"),
    "notify": Sentence("correct notify in node.toml, then: pledger node doctor --dir {dir} --notify"),
    "waits": Sentence(
        "check that their nodes run and can be reached; this node then continues automatically: pledger node "
        "doctor --dir {dir}"
    ),
    "witness": Sentence(
        "compare the roots of these logs with every other agency: pledger node status --url {url}. If all "
        "have the same history, agree on one of the waiting agencies. It writes its setting at the top of "
        "node.toml, and restarts its node"
    ),
    "outside_witness": Sentence(
        "send the message above to the operator of that witness. If it has cosigned another history, this "
        "node was restored or copied, and needs a new era: pledger repair --dir {dir} --reason restored"
    ),
    "upgrade": Sentence("nobody is at fault: upgrade this program, then: {restart}"),
    "others": Sentence(
        "check that their nodes run and can be reached, and send them the message above: pledger node status "
        "--url {url}"
    ),
    "agencies": Sentence(
        "this node needs no change. Ask the operators of those agencies to run pledger node doctor"
    ),
    "held": Sentence("wait a moment, then: pledger node doctor --dir {dir}"),
    "file": Sentence("check the disk, then: {mend}"),
    "damaged": Sentence("check the disk, then restore the node: {restore}"),
    "spare": Sentence("check the disk, and delete the file: {command}"),
    "root_key": Sentence(
        "check the disk, and copy the root key from its other stick, but not to this server. Then: pledger "
        "node doctor --dir {dir}"
    ),
    "backup": Sentence(
        "mend what is named, see that the disks for backups and keys are mounted and have room, then: "
        "{back_up}"
    ),
    "backup_place": Sentence("mend what is named, then: {back_up}"),
    "left_over": Sentence(
        "once the node runs and the staff have sent their records again, destroy them: {command}"
    ),
}
"""The one remedy for each state, and the remedies that a finding can name instead."""


def finding_value(finding: HealthFinding, directory: Path, examined: Examination) -> dict[str, Any]:
    """Return a finding of the health check as a JSON value, with text and advice in the user's language."""
    sentences, commands = (examined.status or {}).get("sentences"), NodeCommands(directory)
    backup, backups, keys = "BACKUP", "BACKUPS", "COPY_OF_KEYS"
    if (last := examined.backup) is not None:
        backup, backups, keys = map(shlex.quote, (last.file, str(Path(last.file).parent), last.keys))
    restore = commands.while_stopped(f"pledger node restore {backup} --keys {keys} --dir {commands.folder}")
    if last is None:
        restore = say(
            "{command}. No backup is known here; if you have none, leave out BACKUP and --keys", restore
        )
    remedy = say(
        DOCTOR_DO[finding.remedy or finding.state],
        dir=commands.folder,
        url=examined.url,
        command=finding.command,
        start=commands.start,
        stop=commands.stop,
        restart=commands.restart,
        restore=restore,
        mend=commands.while_stopped(finding.command),
        moved=commands.while_stopped(f"pledger node moved --dir {commands.folder}"),
        back_up=commands.backup(backups, keys),
    )
    return {
        "state": finding.state,
        "text": say(DOCTOR[finding.state], detail=translated(restore_sentence(finding.detail, sentences))),
        "do": remedy,
        "detail": finding.detail,
    }


def finding_lines(findings: Iterable[Mapping[str, Any]]) -> list[str]:
    """Return two lines for each value of `finding_value`: the problem, and below it the remedy."""
    return [line for finding in findings for line in (f"- {finding['text']}", f"  {finding['do']}")]
