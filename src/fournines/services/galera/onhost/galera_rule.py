"""The rules for automatic bootstrap and recovery of a Galera cluster, as pure functions.

`decide` never trades safety for speed:

1. If any member is in a primary component, join it.
2. If any member is unreachable or does not know its position yet, wait: it may be ahead.
   The exception is when all members of the last primary component are known. Any other member has missed that
   component's writes, so a host under repair is not waited for when the rest lose power, together or in turn.
   A majority of the last component is not enough. When a group splits, each member discards the write sets that it
   does not know to have reached all members; a member that did know has committed and acknowledged them.
3. If no member is primary and all positions are known, the member with the highest seqno bootstraps; ties go to the
   first in the list. All members evaluate the same rule, so exactly one does. A member that was stopped cleanly also
   reports its position, and is waited for only if it alone has the highest.
4. Members with different cluster UUIDs never merge automatically: an operator must choose. A member that was given up,
   and returns during a blackout, is ignored if the last component held a majority of all members.

`recovery_action` covers running members:

- A member that lost its primary component (its peers lost power and returned; or the cluster split briefly and one
  host was fenced) follows the same rule. If Galera has not recovered after a delay, the chosen member bootstraps in
  place with `pc.bootstrap`.
- A member that left the group permanently (an incomplete state transfer: "node restart required") keeps running
  uselessly. After the same delay it is shut down, and systemd restarts it. Such a member may instead report "Joining"
  forever, so any member that fails to rejoin a reachable primary component is restarted after a longer delay.
- A donor that lost its group during a state transfer stays Donor/Desynced forever in the next group, and no joiner can
  use it. It is restarted too.

`stranded` covers a joiner whose group lost its primary component before the join completed. It would wait forever, and
by rule 2 so would all others. If no member is primary or bootstrapping for a while, its process is killed; it then
reports its position and waits like the others.
"""

from collections.abc import Sequence
from dataclasses import asdict, dataclass
from typing import Any

NO_HISTORY = "00000000-0000-0000-0000-000000000000"


@dataclass(frozen=True)
class State:
    """A member's state, as exchanged between agents. The field names are part of that protocol.

    phase      `down` (mariadbd is neither running nor waiting), `waiting` (before its start, position known),
               `starting` (allowed to start), `running` (accepts SQL)
    uuid       the cluster state UUID of its data; NO_HISTORY if it has no data
    seqno      the last committed transaction; -1 if it has no data, None if unknown. While `down`, known only after a
               clean stop; the member then does not bootstrap within the next few seconds
    status     wsrep_cluster_status: `Primary`, `non-Primary`, `Disconnected`; None if not running
    state      wsrep_local_state_comment
    ready      wsrep_ready
    awaits     why it is waiting or down, as text for operators
    view       the id of its last primary component; empty if unknown, and after a clean stop
    view_size  the number of members in that component; 0 if unknown
    size       the number of members in its current component, primary or not; 0 if not running
    founds     while `starting`: it bootstraps the cluster instead of joining
    serves     it accepts clients
    stuck      it is still the donor of a finished state transfer; see `DonorState`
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

    def to_dict(self) -> dict[str, Any]:
        """Only the fields that differ from their defaults, so that an older agent sees no unnecessary new field."""
        return {key: value for key, value in asdict(self).items() if value != _FIELDS[key].default}

    @staticmethod
    def from_dict(fields: dict[str, Any]) -> "State":
        """Ignores unknown fields, which a newer agent may send. Raises TypeError."""
        return State(**{key: value for key, value in fields.items() if key in _FIELDS})


_FIELDS = State.__dataclass_fields__


@dataclass(frozen=True)
class DonorState:
    """Tracks this member's last state transfer as a donor, from one poll to the next.

    begun  a transfer was seen, and the member has not been synced since
    cut    the member lost the primary component during that time
    stuck  the transfer has ended, and the member will remain its donor forever

    A healthy member can be desynced for other reasons, such as a backup's global read lock.
    """

    begun: bool = False
    cut: bool = False
    stuck: bool = False

    def updated(self, *, sst_running: bool, primary: bool, desynced: bool) -> "DonorState":
        """The state after another poll. `desynced`: the member is desynced although `wsrep_desync` is off."""
        begun = sst_running or (self.begun and (desynced or not primary))
        cut = begun and (self.cut or not primary)
        return DonorState(begun, cut, stuck=cut and desynced and not sst_running)


@dataclass(frozen=True)
class Decision:
    """What to do now (`join`, `bootstrap` or `wait`), and why."""

    verb: str
    why: str


def decide(name: str, order: list[str], states: dict[str, State | None]) -> Decision:
    """Whether and how the member `name` may start now.

    `order`: all members in order of preference. `states`: the state of each, None if it is unreachable.

    Invariants: if any member is Primary, the decision is `join`. For one set of states at most one member gets
    `bootstrap`, and only if no member is Primary or bootstrapping, none is ahead of it, and the states of all members,
    or of all in `last_component`, are known.
    """
    for other in order:
        state = states[other]
        if state is not None and state.status == "Primary":
            return Decision("join", f"{other} is in a primary component")
    known = {other: state for other in order if (state := states[other]) is not None}
    unreachable = [other for other in order if other not in known]
    last = last_component(known)
    if last:
        unreachable = []
        last_uuids = {known[other].uuid for other in last} | {NO_HISTORY}
        no_majority = 2 * len(last) <= len(order)
        known = {
            other: state
            for other, state in known.items()
            if other in last or (state.seqno is not None and (no_majority or state.founds or state.uuid in last_uuids))
        }
    if unreachable:
        return Decision("wait", f"no primary component, and no response from {', '.join(unreachable)}")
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
            "members have different cluster UUIDs; an operator must choose: "
            + "; ".join(f"{other} {state.uuid}:{state.seqno}" for other, state in known.items()),
        )

    def rank(other: str) -> tuple[bool, int, bool, bool, int]:
        state = known[other]
        seqno = state.seqno if state.seqno is not None else -1
        # Ties favour the last component, so consecutive components overlap: the old one cannot also look complete.
        return (state.uuid != NO_HISTORY, seqno, state.phase != "down", other in last, -order.index(other))

    best = max(known, key=rank)
    if best == name:
        return Decision("bootstrap", f"no primary component; highest position {known[name].uuid}:{known[name].seqno}")
    return Decision("wait", f"{best} has seqno {known[best].seqno} and will bootstrap the cluster")


def last_component(known: dict[str, State]) -> list[str]:
    """The members of the last primary component; empty unless exactly one component has all its members in `known`."""
    found: list[list[str]] = []
    for view, size in {(state.view, state.view_size) for state in known.values() if state.view}:
        members = [other for other, state in known.items() if state.view == view]
        if len(members) == size:
            found.append(members)
    return found[0] if len(found) == 1 else []


def only_stopped_are_missing(mine: State, states: dict[str, State | None]) -> bool:
    """Whether all members outside the component of `mine` are stopped. Galera would wait for them forever."""
    stopped = sum(state is not None and state.phase == "down" for state in states.values())
    return stopped > 0 and mine.size + stopped == len(states)


# With wsrep on, even SHUTDOWN is rejected ("has not yet prepared node for application use").
SHUT_DOWN = ("SET SESSION wsrep_on = OFF", "SHUTDOWN")


REJOIN_TIMEOUT_S = 60.0
"""Seconds that Galera gets to rejoin a member to a reachable primary component."""


def recovery_action(
    state: State, decision: Decision, joinable_s: float, *, lost: bool = False
) -> tuple[Sequence[str], str] | None:
    """SQL statements for a running member that is stuck or non-primary, and the reason; None: keep waiting.

    `joinable_s`: seconds for which a primary component has been reachable. `lost`: an operator has given up members.
    """
    if state.status == "Disconnected":
        # Whatever the others do, this process never joins a component again.
        return SHUT_DOWN, "permanently disconnected from the group; restarting mariadbd"
    if state.stuck and (state.status == "Primary" or decision.verb == "bootstrap"):
        return SHUT_DOWN, "stuck as the donor of a finished state transfer; restarting mariadbd"
    if decision.verb == "join" and state.status != "Primary" and joinable_s >= REJOIN_TIMEOUT_S:
        return SHUT_DOWN, f"{decision.why}, but this member cannot rejoin; restarting mariadbd"
    if decision.verb == "bootstrap" and lost:
        # An in-place bootstrap keeps the UUID, so the lost member could rejoin with commits that only it has.
        return SHUT_DOWN, "lost members may have been ahead; restarting mariadbd to bootstrap with a new cluster UUID"
    if decision.verb == "bootstrap":
        # In MariaDB 11.8 wsrep_provider_options is read-only; each provider option is a variable of its own.
        return ["SET GLOBAL wsrep_provider_pc_bootstrap = ON"], decision.why
    return None


def other_serving(states: dict[str, State | None], name: str) -> str:
    """The first member other than `name` that accepts clients; empty if there is none."""
    return next((other for other, state in states.items() if other != name and state and state.serves), "")


FLAP_WINDOW_S = 600.0
"""Seconds for which a loss of the group counts towards flap damping."""


def failback_delay(losses: Sequence[float], now: float) -> float:
    """Flap damping: seconds for which a member that lost its group at these times leaves the clients to the others.
    Zero after a single loss. Behind a flapping link, each failback would cost another failover."""
    recent = sum(now - each < FLAP_WINDOW_S for each in losses)
    return min(30.0 * 2 ** (recent - 2), FLAP_WINDOW_S) if recent > 1 else 0.0


def stranded(name: str, states: dict[str, State | None]) -> bool:
    """Whether the member `name` is joining while no reachable member is primary or bootstrapping."""
    mine = states[name]
    if mine is None or mine.phase != "starting" or mine.founds:
        return False
    return not any(state and (state.status == "Primary" or state.founds) for state in states.values())
