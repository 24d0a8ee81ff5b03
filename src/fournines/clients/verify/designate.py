"""Designate: a zone and a record, asked of each name server."""

from __future__ import annotations

import secrets

from fournines.clients.verify import NAME, Client, Trip, TripError
from fournines.services.bind import service as bind
from fournines.services.bind.onhost.dns_query import A, ask

# TEST-NET-1 (RFC 5737). It is only the record's data.
_ADDRESS = "192.0.2.2"


class Designate(Trip):
    name = "designate"

    def clean(self, at: Client) -> None:
        for zone in list(at.sdk.dns.zones(name=f"{NAME}-*")):
            if zone.action != "DELETE":
                at.sdk.dns.delete_zone(zone)

    def go(self, at: Client) -> str:
        from openstack.exceptions import raise_from_response

        dns = at.sdk.dns
        # Once there are TLDs, every zone must be under one.
        raise_from_response(listed := dns.get("/tlds?limit=1"))
        parent = next((each["name"] for each in listed.json()["tlds"]), "fournines.internal")
        # A new name each time, since a deleted zone lingers until the servers have dropped it.
        zone = dns.create_zone(name=f"{NAME}-{secrets.token_hex(4)}.{parent}.", email="verify@fournines.internal")
        record = dns.create_recordset(zone, name=f"www.{zone.name}", type="A", records=[_ADDRESS])
        servers = {host: address for host, address in bind.addresses(at.cloud).items() if host not in at.cloud.away}
        errors = dict.fromkeys(servers, "")

        def served() -> bool:
            for host in list(errors):
                errors[host] = _error(servers[host], record.name)
                if not errors[host]:
                    del errors[host]
            return not errors

        try:
            at.wait(served, "a new record")
        except TripError as late:
            where = ", ".join(f"{host} ({servers[host]} port 53: {error})" for host, error in errors.items())
            raise TripError(f"{late} on {where}") from None
        dns.delete_zone(zone, ignore_missing=False)
        return f"a zone, and its record from {', '.join(servers)}"


def _error(server: str, name: str) -> str:
    try:
        response = ask(server, name, A)
    except OSError as error:
        return str(error)
    return "" if response.values == (_ADDRESS,) else " ".join((response.status, *response.values))
