"""Takes a cloud through the phases of a rotation.

The desired state follows from the phase in the vault, so each phase is one apply by the rotation's runner. A killed run
resumes in its phase, and a plain `nines apply` in between is safe.
"""

from __future__ import annotations

import datetime as dt
import time
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace

from fournines.deploy import shared_state
from fournines.deploy.gather import gather
from fournines.deploy.rolling.runner import Runner
from fournines.errors import NinesError
from fournines.events import Event
from fournines.model.cloud import Cloud
from fournines.model.names import some
from fournines.ops.guard import Probes, require_applied
from fournines.ops.maintain.site import Site
from fournines.ops.regions import require_trusted
from fournines.ops.rolling import Converge, Tolerance, guarded, runner_for
from fournines.ops.secrets.held import holders
from fournines.ops.secrets.summary import rotatable
from fournines.services.openstack.keystone import KeystoneOptions
from fournines.services.openstack.keystone_keys import grace_end
from fournines.state import State
from fournines.state.rotation import ON_REQUEST, Kind, Rotation

_STAGE = "secrets"
_PHASES = {
    "add": "1/3: servers accept the new secrets too",
    "switch": "2/3: clients switch to the new secrets",
    "retire": "3/3: servers delete the old secrets",
}


@dataclass(frozen=True, slots=True)
class Rotated:
    kinds: Sequence[Kind]
    finished: bool
    """False: paused until clients trust the new CA."""
    held: Mapping[str, Sequence[str]]
    """See `holders`."""
    requests: Mapping[str, int]
    """The probes' requests by outcome."""


@dataclass(frozen=True, slots=True)
class Rotator:
    """The caller holds the cloud's lock. The methods raise NinesError."""

    site: Site
    state: State
    converge: Converge
    tolerance: Tolerance
    regions: Callable[[], Iterable[Cloud]] = tuple
    """Loads the other regions that call this one's APIs."""

    def rotate(self, kinds: Collection[Kind], *, ca_trusted: bool) -> Rotated:
        """Continue the rotation in progress, or begin one of these kinds (empty: all but `ON_REQUEST`).

        `ca_trusted`: clients outside the cloud trust the new CA, or need not.
        """
        vault = self.site.vault
        rotation = self._begun(kinds)
        # Before the probes start, since they must trust the new CA.
        vault.rotate(rotation)
        with guarded(runner_for(self.site, _STAGE), self.site, self.state, self.tolerance) as (runner, probes):
            if rotation.phase == "add":
                self._enter(rotation, runner)
                if "ca" in rotation.kinds and not ca_trusted:
                    return Rotated(rotation.kinds, False, {}, probes.counts())
                if "ca" in rotation.kinds:
                    require_trusted(vault, self.regions())
                rotation = rotation.switched()
            if rotation.phase == "switch":
                self._enter(rotation, runner)
            return self._retire(rotation, runner, probes)

    def retire(self, *, tokens: bool = False) -> Rotated:
        """Delete the old Ceph keys that guests no longer use. `tokens`: also the old Fernet secrets, used or not."""
        self._require_own(["fernet"] if tokens else [])
        rotation = self.site.vault.rotation()
        if rotation.phase in ("add", "switch"):
            raise _unfinished(rotation)
        if rotation.phase is None:
            require_applied(self.site, self.site.stages())
        if tokens and rotation.of("fernet").grace:
            rotation = replace(rotation.without_grace(), kinds=rotation.kinds or ("fernet",))
        with guarded(runner_for(self.site, _STAGE), self.site, self.state, self.tolerance) as (runner, probes):
            return self._retire(rotation, runner, probes)

    def _begun(self, kinds: Collection[Kind]) -> Rotation:
        rotation = self.site.vault.rotation()
        if rotation.phase:
            if kinds and {*kinds} != {*rotation.kinds}:
                raise _unfinished(rotation)
            return rotation
        self._require_own(kinds)
        require_applied(self.site, self.site.stages())
        # The last rotation may have been killed between its end in the vault and that in the checkpoint.
        runner_for(self.site, _STAGE).finish()
        usual: list[Kind] = [kind for kind in rotatable(self.site.cloud) if kind not in ON_REQUEST]
        return rotation.added(kinds or usual, dt.datetime.now(dt.UTC))

    def _require_own(self, kinds: Collection[Kind]) -> None:
        cloud, possible = self.site.cloud, rotatable(self.site.cloud)
        if foreign := [kind for kind in kinds if kind not in possible]:
            remedy = f"choose from {', '.join(possible)}"
            if cloud.identity and foreign[0] in ON_REQUEST:
                remedy = f"use the region with its Keystone: --cloud {cloud.identity.name}"
            raise NinesError(f"{cloud.name} has no secrets of the kind {foreign[0]}", remedy, code="SECRETS-NOT-OURS")

    def _retire(self, rotation: Rotation, runner: Runner, probes: Probes) -> Rotated:
        # This also recreates a deleted key that a restored database names.
        held = holders(self.site)
        if "fernet" in rotation.kinds:
            options, now = KeystoneOptions.model_validate(self.site.cloud.services["keystone"].options), time.time()
            rotation = rotation.with_grace(now, grace_end(now, options.token_expiration_seconds))
        self._enter(rotation := rotation.retired(held), runner)
        self.site.vault.rotate(rotation.finished())
        shared_state.publish(self.site.cloud, self.state, self.site.fleet, self.site.cloud.away)
        return Rotated(rotation.kinds, True, held, probes.counts())

    def _enter(self, rotation: Rotation, runner: Runner) -> None:
        site, began, text = self.site, time.monotonic(), _PHASES[str(rotation.phase)]
        site.observer(Event("start", _STAGE, text))
        runner.baseline()
        site.vault.rotate(rotation)
        self.converge(runner=runner)
        # An apply leaves a member stale if the others cannot do without it.
        states = gather(site.stages(), site.fleet)
        if stale := [f"{each.subject} on {host}" for host, state in states.items() for each in state.changes]:
            remedy = "see nines plan, then run it again"
            raise NinesError(f"not converged: {some(stale)}", remedy, code="SECRETS-NOT-CONVERGED")
        runner.judge(f"the phase {rotation.phase}")
        site.observer(Event("done", _STAGE, text, seconds=time.monotonic() - began))


def _unfinished(rotation: Rotation) -> NinesError:
    message = f"the rotation of {', '.join(rotation.kinds) or 'ceph'} has not finished"
    return NinesError(message, "continue it with nines secrets rotate", code="SECRETS-UNFINISHED")
