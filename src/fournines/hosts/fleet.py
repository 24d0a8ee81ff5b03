"""Creates the provider's driver for each host of a cloud."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from pathlib import Path

from fournines.errors import HostError
from fournines.events import Observer
from fournines.hosts import Fleet, lab
from fournines.hosts.ipmi import Ipmi
from fournines.hosts.lab.machine import Machine
from fournines.hosts.nspawn import Nspawn
from fournines.hosts.redfish import Redfish
from fournines.hosts.ssh import BmcSshHost, SshHost
from fournines.model.cloud import Cloud, Host
from fournines.state import State, masking

MAX_MASTERS = 256
"""Hosts with a persistent SSH connection, each of which is a process here. The others connect for each command."""


def fleet(cloud: Cloud, state: State) -> Fleet:
    """Host name -> host, in the spec's order. Connects to nothing.

    Raises HostError for a host of the SSH provider without `ssh`.
    """
    masking.protect(state.secret_files(cloud.secret_files()))
    if cloud.provider == "lab":
        return {host.name: Nspawn(Machine.of(state, host.name)) for host in cloud.hosts}
    # Controllers get the most commands, and compute hosts the fewest.
    busiest = sorted(cloud.hosts, key=lambda host: (host.roles.isdisjoint(("control", "cell")), host.compute_only))
    multiplexed = {host.name for host in busiest[:MAX_MASTERS]}
    return {host.name: _ssh(host, state, host.name in multiplexed) for host in cloud.hosts}


def prepare_hosts(
    cloud: Cloud, packages: Mapping[str, Collection[str]], state: State, observer: Observer, skip: Collection[str]
) -> None:
    """Give running hosts what a deployment expects of the site: interfaces and a package source. Real hosts have it."""
    if cloud.provider == "lab":
        lab.extend(cloud, packages, state, observer, skip)


def _ssh(host: Host, state: State, multiplexed: bool) -> SshHost:
    if host.ssh is None:
        raise HostError(host.name, "no SSH settings in the cloud file", "set ssh.address", code="FILE-MISSING-KEY")
    folder = state.folder / "ssh"
    bmc = bmc_client(host, state)
    addresses = {network: str(address) for network, address in host.addresses.items()}
    if bmc is None:
        return SshHost(host.name, host.ssh, folder, addresses=addresses, multiplexed=multiplexed)
    return BmcSshHost(host.name, host.ssh, folder, bmc, addresses=addresses, multiplexed=multiplexed)


def bmc_client(host: Host, state: State) -> Redfish | Ipmi | None:
    """A client for the host's BMC, in its protocol; None if it has no BMC."""
    if host.bmc and host.bmc.protocol == "ipmi" and host.bmc.password_file:
        return Ipmi(host.name, host.bmc, Path(host.bmc.password_file).expanduser())
    return redfish(host, state)


def redfish(host: Host, state: State) -> Redfish | None:
    """A Redfish client for the host's BMC; None if it has no BMC."""
    if host.bmc is None:
        return None
    vault = state.vault()
    password_path = host.bmc.password_file
    password = vault.password("bmc") if password_path is None else Path(password_path).expanduser()
    return Redfish(host.name, host.bmc, password, vault.ca_file)
