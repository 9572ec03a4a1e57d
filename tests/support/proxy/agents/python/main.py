"""Runs the suite of a Python SDK for each request on standard input, and prints its outcomes."""
import importlib
import json
import os
import sys

from scenarios import agent_scenarios, miss_scenarios

SDKS = {"openai": "openai_clients", "anthropic": "anthropic_clients", "google.genai": "gemini_clients"}
GROUPS = {"agents": agent_scenarios, "misses": miss_scenarios}


def allow_only_loopback(event, args):
    """Stops an SDK that would contact any other host."""
    if event == "socket.getaddrinfo":
        host = args[0]
    elif event == "socket.connect":
        host = args[1][0]
    else:
        return
    if host != "127.0.0.1":
        raise PermissionError(f"the suite may not contact {host}")


def run_suite(sdk, group, urls):
    outcomes = {}
    for api, client in importlib.import_module(SDKS[sdk]).clients(urls).items():
        for name, scenario in GROUPS[group](client):
            title = f"{api}: {name}"
            try:
                outcomes[title] = {"texts": scenario(title)}
            except Exception as error:
                outcomes[title] = {"error": f"{type(error).__name__}: {error}"}
    return outcomes


os.environ["no_proxy"] = "127.0.0.1"
sys.addaudithook(allow_only_loopback)
for line in sys.stdin:
    print(json.dumps(run_suite(**json.loads(line))), flush=True)
