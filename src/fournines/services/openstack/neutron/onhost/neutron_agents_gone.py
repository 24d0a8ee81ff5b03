"""Has Neutron forget the agents of hosts that left the cloud, or have other roles now, once they are silent, and has
others take their places.

    openstack_api.py + neutron_agents_gone.py < {keystone, password, neutron, hosts: [...], having: {binary: [...]}}

`hosts`: those of the cloud; `having`: those of them that have an agent of ours.

Until then each router counts a lost host among its own, and is given to no other one. Safe to repeat: the agent itself
goes last.
"""

from fournines.services.openstack.common.onhost.openstack_api import ask, log_in, request

log_in()
url = f"{request['neutron']}/v2.0/agents"
agents = ask("GET", url)["agents"]
known = request["having"]
gone = [
    each for each in agents if each["host"] not in known.get(each["binary"], request["hosts"]) and not each["alive"]
]
routers = {
    each["id"]: {router["id"]: router for router in ask("GET", f"{url}/{each['id']}/l3-routers")["routers"]}
    for each in agents
    if each["binary"] == "neutron-l3-agent"
}
others = [each["id"] for each in agents if each["id"] in routers and each["alive"] and each["admin_state_up"]]
for agent in (each["id"] for each in gone):
    for name, router in routers.get(agent, {}).items():
        # One without VRRP is refused a second agent.
        if not router["ha"]:
            ask("DELETE", f"{url}/{agent}/l3-routers/{name}")
        if free := [each for each in others if name not in routers[each]]:
            heir = min(free, key=lambda each: len(routers[each]))
            ask("POST", f"{url}/{heir}/l3-routers", {"router_id": name})
            routers[heir][name] = router
        if router["ha"]:
            ask("DELETE", f"{url}/{agent}/l3-routers/{name}")
for agent in gone:
    if agent["binary"] == "neutron-dhcp-agent":
        # Those that no other agent could take over: their addresses are kept for the next one.
        for network in ask("GET", f"{url}/{agent['id']}/dhcp-networks")["networks"]:
            ask("DELETE", f"{url}/{agent['id']}/dhcp-networks/{network['id']}")
    ask("DELETE", f"{url}/{agent['id']}")
