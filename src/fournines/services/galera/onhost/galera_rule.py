"""When a Galera member may start, may found the cluster, and what is done about one that has lost it. Pure.

`decide` never trades safety for speed:

1. A live primary component anywhere: join it.
2. Any member that cannot be asked, or that does not know its own position yet: wait. Unreachable is not absent.
   There is one exception: all members of the last primary component are known. Whoever was not in it has missed what
   it did: one in repair is not waited for when the others lose power, one after the other or together.
   A majority of the last component is not enough. When a group falls to pieces, each drops what it does not know to
   have reached all; one that did know has committed it, and told its client so.
3. Nobody is primary and all positions are known: the member with the highest sequence number founds the
   cluster; between equals, the one that stands first in the list. All members decide alike, so one does. One that has
   left in good order and stays stopped tells its position too, and is waited for only when it alone holds the highest.
4. Members with histories of different clusters never merge by themselves: wait for a human. One that was given up, and
   came back while all others had no power, does not count: more than half of all were in the last component.

A member that still runs but has lost its primary component (its peers lost power, then came back; or all lost each
other for some seconds, and one was fenced) is bound by the same rule: when Galera has not mended it by itself for a
while, the one that may found does so in place.

A member that has left the group for good (what it missed was not handed over whole: "node restart required") goes on
running, alone and useless: after the same while it is shut down, and systemd starts it again. Not every one says so:
one went on "Joining" for ever. Who does not find back to a primary component of others is therefore begun anew too,
after a longer while.

A donor that lost its group while it handed its state over is donor again in the next one, of a transfer that has ended:
for ever, and nobody takes a state from it. It is shut down too, to be started again.

A member that was allowed to join, and whose group lost its primary component before it was taken in, waits for one for
ever, and by rule 2 all others wait for it. When nobody is primary, and nobody founds, for a longer while, its process
is ended: it then tells its position, and waits like the others.
"""

from collections.abc import Sequence
from dataclasses import asdict, dataclass
from typing import Any

NO_HISTORY = "00000000-0000-0000-0000-000000000000"


@dataclass(frozen=True)
class State:
    """What a member says of itself.

    phase      `down` (mariadbd is not running and does not wait), `waiting` (before its start, position known),
               `starting` (allowed to start), `running` (answers SQL)
    uuid       history it holds; NO_HISTORY when it holds none
    seqno      last committed transaction of that history; -1 when it holds none, None when unknown. Of one that is
               `down` known only when it has left in good order; it then founds nothing for some seconds from now
    status     wsrep_cluster_status: `Primary`, `non-Primary`, `Disconnected`; None when not running
    view       the last primary component that it was in; empty when unknown, and after it has left in good order
    view_size  members which that component had; 0 when unknown
    size       members of the component that it is in, primary or not; 0 when not running
    founds     while it is `starting`: it is to found the cluster, and joins nobody
    serves     clients are let in
    stuck      it is still the donor of a transfer that has ended, see `Handover`
    """

    name: str
    phase: str
    uuid: str = NO_HISTORY
    seqno: int | None = None
    status: str | None = None
    state: str = ""
    ready: bool = False
    awaits: str = ""
    view: str = ""
    view_size: int = 0
    size: int = 0
    founds: bool = False
    serves: bool = False
    stuck: bool = False

    def told(self) -> dict[str, Any]:
        """What differs from the defaults: an older program meets no field that it does not need."""
        return {key: value for key, value in asdict(self).items() if value != _FIELDS[key].default}

    @staticmethod
    def heard(said: dict[str, Any]) -> "State":
        """Of what a member has told, which may be of a newer version and tell more. Raises TypeError."""
        return State(**{key: value for key, value in said.items() if key in _FIELDS})


_FIELDS = State.__dataclass_fields__


@dataclass(frozen=True)
class Handover:
    """The last state that a member handed over, as its own watch saw it, look by look. Pure.

    begun  its transfer was seen, and the member is not back among the others since
    cut    its group was lost meanwhile
    stuck  the transfer has ended, and the member is its donor for ever

    A member may lag behind for other reasons, and is well: somebody holds a global read lock, as backups do.
    """

    begun: bool = False
    cut: bool = False
    stuck: bool = False

    def seen(self, *, transfers: bool, primary: bool, lags: bool) -> "Handover":
        """After another look. `transfers`: a transfer runs. `lags`: nobody has told it to, and it may fall behind."""
        begun = transfers or (self.begun and (lags or not primary))
        cut = begun and (self.cut or not primary)
        return Handover(begun, cut, stuck=cut and lags and not transfers)


@dataclass(frozen=True)
class Decision:
    """What to do now: `join`, `found` or `wait`, and why."""

    verb: str
    why: str


def decide(name: str, order: list[str], states: dict[str, State | None]) -> Decision:
    """Whether the member `name` may start now. Pure.

    `order`: all members in order of preference. `states`: what each said, None for one that could not be asked.

    Invariants: with any member Primary the answer is join; `found` is answered to at most one member for one set of
    states, and only when none is Primary or founds, nobody's history is ahead of its own, and every member is known,
    or all of the `last_component`.
    """
    for other in order:
        state = states[other]
        if state is not None and state.status == "Primary":
            return Decision("join", f"{other} is in a primary component")
    known = {other: state for other in order if (state := states[other]) is not None}
    silent = [other for other in order if other not in known]
    last = last_component(known)
    if last:
        silent = []
        theirs = {known[other].uuid for other in last} | {NO_HISTORY}
        few = 2 * len(last) <= len(order)
        known = {
            other: state
            for other, state in known.items()
            if other in last or (state.seqno is not None and (few or state.founds or state.uuid in theirs))
        }
    if silent:
        return Decision("wait", f"nobody is primary, and {', '.join(silent)} cannot be asked")
    for other, state in known.items():
        if state.phase == "starting" and other != name and (state.founds or other in last or not last):
            return Decision("wait", f"{other} is starting")
    unknown = [other for other, state in known.items() if state.seqno is None]
    if unknown:
        return Decision("wait", f"{', '.join(unknown)} does not know its position yet")
    histories = {state.uuid for state in known.values()} - {NO_HISTORY}
    if len(histories) > 1:
        return Decision(
            "wait",
            "members hold histories of different clusters; a human must choose: "
            + "; ".join(f"{other} {state.uuid}:{state.seqno}" for other, state in known.items()),
        )

    def rank(other: str) -> tuple[bool, int, bool, bool, int]:
        state = known[other]
        seqno = state.seqno if state.seqno is not None else -1
        # Each component so holds one of the last: while that one is away, the others do not take themselves for all.
        return (state.uuid != NO_HISTORY, seqno, state.phase != "down", other in last, -order.index(other))

    best = max(known, key=rank)
    if best == name:
        return Decision("found", f"highest position {known[name].uuid}:{known[name].seqno}, nobody is primary")
    return Decision("wait", f"{best} holds position {known[best].seqno} and is to found the cluster")


def last_component(known: dict[str, State]) -> list[str]:
    """Who was in the last primary component; empty when not all of it are known, or more than one could be it. Pure."""
    found: list[list[str]] = []
    for view, size in {(state.view, state.view_size) for state in known.values() if state.view}:
        members = [other for other, state in known.items() if state.view == view]
        if len(members) == size:
            found.append(members)
    return found[0] if len(found) == 1 else []


def only_stopped_are_missed(mine: State, states: dict[str, State | None]) -> bool:
    """Whether all that are not in the component of `mine` are stopped. Galera waits for these for ever. Pure."""
    stopped = sum(state is not None and state.phase == "down" for state in states.values())
    return stopped > 0 and mine.size + stopped == len(states)


# As long as Galera has a say it refuses even this ("has not yet prepared node for application use").
SHUT_DOWN = ("SET SESSION wsrep_on = OFF", "SHUTDOWN")


FINDS_BACK = 60.0
"""Seconds for which Galera is left to bring a member back to a primary component of others that it can ask."""


def cure(state: State, decision: Decision, apart_s: float, *, lost: bool = False) -> tuple[Sequence[str], str] | None:
    """What a running member that is stuck or in no primary component is told in SQL, and why; None: it waits.
    `apart_s`: seconds for which there has been one to join. `lost`: an operator has given members up. Pure."""
    if state.status == "Disconnected":
        # Whatever the others do: it takes no part in any component again.
        return SHUT_DOWN, "it has left the group for good; shut down, to be started again"
    if state.stuck and (state.status == "Primary" or decision.verb == "found"):
        return SHUT_DOWN, "it is the donor of a transfer that has ended; shut down, to be started again"
    if decision.verb == "join" and state.status != "Primary" and apart_s >= FINDS_BACK:
        return SHUT_DOWN, f"{decision.why}, and it does not find back; shut down, to be started again"
    if decision.verb == "found" and lost:
        # In place its history would keep its name, and the dead one, repaired, what it alone had committed.
        return SHUT_DOWN, "members are lost that may have been ahead; shut down, to found under another name"
    if decision.verb == "found":
        # MariaDB 11.8 lets provider options be set one by one only: wsrep_provider_options is read-only.
        return ["SET GLOBAL wsrep_provider_pc_bootstrap = ON"], decision.why
    return None


def another_serves(states: dict[str, State | None], name: str) -> str:
    """Which member other than `name` lets clients in; empty when none does. Pure."""
    return next((other for other, state in states.items() if other != name and state and state.serves), "")


LATELY = 600.0
"""Seconds for which it is remembered that a member lost its group."""


def rests(losses: Sequence[float], now: float) -> float:
    """Seconds for which others keep the clients of a member that is back, and had lost its group at these times. None
    after a single loss; behind a link that comes and goes, each return would cost the cloud another failover. Pure."""
    lately = sum(now - each < LATELY for each in losses)
    return min(30.0 * 2 ** (lately - 2), LATELY) if lately > 1 else 0.0


def stranded(name: str, states: dict[str, State | None]) -> bool:
    """Whether the member `name` joins, and nobody whom it can ask is there to be joined. Pure."""
    mine = states[name]
    if mine is None or mine.phase != "starting" or mine.founds:
        return False
    return not any(state and (state.status == "Primary" or state.founds) for state in states.values())
