"""The keys of `services.galera`."""

from __future__ import annotations

from pydantic import PositiveInt

from fournines.model.spec import fields
from fournines.services import VoterOptions
from fournines.services.external import Server
from fournines.services.failover.options import DiskOptions


class GaleraOptions(DiskOptions, VoterOptions):
    buffer_pool_megabytes: PositiveInt | None = None
    """`innodb_buffer_pool_size`. Default: an eighth of the controllers' memory, 256 to 32768; 96 in a lab."""
    log_megabytes: PositiveInt | None = None
    """Redo log size (`innodb_log_file_size`). Default: 128 to 512, by the controllers' memory; 48 in a lab."""
    max_connections: PositiveInt | None = None
    """Connection limit. Default: enough for all daemons to be busy at once, and at least 1500; 1500 in a lab."""
    applier_threads: PositiveInt | None = None
    """Write-set appliers (`wsrep_slave_threads`). Default: 4 to 16, by the controllers' cores; 4 in a lab."""
    gcache_megabytes: PositiveInt | None = None
    """Write-set cache for incremental state transfers (IST). If it is too small, a short absence needs a full SST.
    Default: 512 to 2048, by the controllers' memory; 128 in a lab."""
    address: Server | None = None
    """For the strategy external: the address or name of a MariaDB server, or of a balancer that picks one writer. For
    active-backup: a free address of the management network, which moves with the server."""
    port: fields.Port = 3306
    """For the strategy external: the server's port."""
    user: fields.User | None = None
    """For the strategy external: a privileged account, which creates the services' databases and accounts."""
    password_file: fields.Path | None = None
    """For the strategy external: a file on this machine with that account's password."""
    ca_file: fields.Path | None = None
    """For the strategy external: a PEM file on this machine with the server's CA. Required, unless the cloud
    file declines TLS by accepting `PASSWORD-IN-CLEAR`."""
