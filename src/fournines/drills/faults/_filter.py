"""Base class for network faults that drop packets with nftables on the target, whose links keep their carrier.

Each fault has its own table, which runs before all others. SSH and loopback traffic always pass. A timer on the host,
armed before the table is loaded, removes it. A fenced host boots without the table.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Mapping, Sequence

from fournines.drills.faults import Fault, undo_on
from fournines.drills.faults._timer import arm_timer, disarm_timer
from fournines.hosts import Host, run
from fournines.hosts.ssh import SshHost


class Filter(Fault):
    """Heal: remove the table, or power the host on if it was fenced."""

    @abstractmethod
    def dropped(self, host: Host, targets: Sequence[Host]) -> Mapping[str, Sequence[str]]:
        """The drop rules for one target, by hook (`input` or `output`)."""

    def inject(self, targets: Sequence[Host]) -> None:
        tables = [(host, self.table(self.dropped(host, targets), _ssh_ports(host))) for host in targets]
        for host, text in tables:
            run(host, ["sh", "-ec", f"{arm_timer(self.name, self._delete)}\nnft -f -"], stdin=text)

    def heal(self, targets: Sequence[Host]) -> None:
        script = f"{self._delete} 2> /dev/null || true\n{disarm_timer(self.name)}"
        undo_on(targets, ["sh", "-c", script])

    def table(self, dropped: Mapping[str, Sequence[str]], ssh_ports: str) -> str:
        """The input for `nft -f`. `ssh_ports` stay open."""
        chains = ""
        for hook, rules in dropped.items():
            interface, ssh = ("iif", "dport") if hook == "input" else ("oif", "sport")
            lines = [
                f"type filter hook {hook} priority raw - 10; policy accept;",
                f"{interface} lo accept",
                f"tcp {ssh} {{ {ssh_ports} }} accept",
                *rules,
            ]
            chains += f"  chain {hook} {{\n" + "".join(f"    {line}\n" for line in lines) + "  }\n"
        return f"table {self._table} {{\n{chains}}}\n"

    @property
    def _table(self) -> str:
        return f"inet nines_{self.name.replace('-', '_')}"

    @property
    def _delete(self) -> str:
        return f"nft delete table {self._table}"


def _ssh_ports(host: Host) -> str:
    return host.ssh_ports if isinstance(host, SshHost) else "22"
