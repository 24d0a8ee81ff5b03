"""Prints the facts of the local Prometheus as JSON.

prometheus_facts.py URL
"""

import json
import sys
import urllib.request

if __name__ == "__main__":
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"{sys.argv[1]}/api/v1/targets?state=active", timeout=5) as response:
        targets = json.load(response)["data"]["activeTargets"]
    down = {each["labels"]["host"] for each in targets if each["health"] == "down" and "host" in each["labels"]}
    print(json.dumps({"unscraped": sorted(down)}))
