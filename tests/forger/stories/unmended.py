"""Stories that still get an untrue answer. When a story's test passes, move the story to the others."""

from __future__ import annotations

from dataclasses import replace

from tests.forger.attempt import Attempts
from tests.forger.files import govern, saved
from tests.forger.scene import Scene
from tests.forger.servers import branch_of, liar
from tests.forger.stories import thefts


def a_lone_node_shows_only_the_void_one_of_two_grants() -> Attempts:
    *_, attempt = thefts.a_node_shows_only_the_void_one_of_two_grants()
    yield replace(attempt, logs=attempt.logs[:1], expected=None)


def a_lone_node_hides_that_an_inventorys_key_was_replaced() -> Attempts:
    scene = Scene()
    card = govern(scene.log, scene.log.next_card(system_keys=(scene.log.key("system 2").public_key,)))
    won = scene.record()
    omitted = scene.record().proof(for_family=True)
    scene.publish()
    hiding = liar(scene.world, branch_of(scene.log, without=[card]))
    yield scene.attempt(saved(scene.log, [won]), [hiding], None, more=[omitted])
