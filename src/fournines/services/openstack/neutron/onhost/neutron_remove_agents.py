"""Deletes dead Neutron agents of hosts that were removed or lost the role, and reschedules their routers.

    neutron_remove_agents.py < {keystone, password, neutron, hosts: [...], having: {binary: [...]}}

`hosts` are all hosts of the cloud. `having` gives the hosts that should run each agent that we deploy.

Until its agent is deleted, a lost host counts as one of a router's hosts and is not replaced. The program is safe to
repeat, because it deletes the agent last.
"""

from fournines.services.openstack.common.onhost.openstack_api import call_api, request

url = f"{request['neutron']}/v2.0/agents"
agents = call_api("GET", url)["agents"]
expected_hosts = request["having"]
gone = [
    each
    for each in agents
    if each["host"] not in expected_hosts.get(each["binary"], request["hosts"]) and not each["alive"]
]
routers = {
    each["id"]: {router["id"]: router for router in call_api("GET", f"{url}/{each['id']}/l3-routers")["routers"]}
    for each in agents
    if each["binary"] == "neutron-l3-agent"
}
others = [each["id"] for each in agents if each["id"] in routers and each["alive"] and each["admin_state_up"]]
for agent in (each["id"] for each in gone):
    for name, router in routers.get(agent, {}).items():
        # Neutron refuses a second agent for a non-HA router.
        if not router["ha"]:
            call_api("DELETE", f"{url}/{agent}/l3-routers/{name}")
        if free := [each for each in others if name not in routers[each]]:
            target = min(free, key=lambda each: len(routers[each]))
            call_api("POST", f"{url}/{target}/l3-routers", {"router_id": name})
            routers[target][name] = router
        if router["ha"]:
            call_api("DELETE", f"{url}/{agent}/l3-routers/{name}")
for agent in gone:
    if agent["binary"] == "neutron-dhcp-agent":
        # Networks that no other agent could take over. Unscheduling them keeps their DHCP ports for the next agent.
        for network in call_api("GET", f"{url}/{agent['id']}/dhcp-networks")["networks"]:
            call_api("DELETE", f"{url}/{agent['id']}/dhcp-networks/{network['id']}")
    call_api("DELETE", f"{url}/{agent['id']}")
