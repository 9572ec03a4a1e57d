# Loads the recipes of docs/ai-libraries.md. Importing this module keeps libraries off the network.
import os
import pathlib
import re
import socket
from collections.abc import Callable
from typing import Any

PAGE = pathlib.Path(__file__).parents[3] / "docs" / "ai-libraries.md"

# No telemetry, no price list from the internet, and no name lookups.
os.environ.update(LITELLM_LOCAL_MODEL_COST_MAP="True", FEAST_USAGE="False", HF_HUB_OFFLINE="1")
resolve = socket.getaddrinfo


def resolve_loopback(host: str, *rest: Any, **named: Any) -> list[Any]:
    if host != "127.0.0.1":
        raise socket.gaierror(socket.EAI_NONAME, f"the test must not reach {host}")
    return resolve(host, *rest, **named)


socket.getaddrinfo = resolve_loopback


def recipe(name: str) -> Callable[..., Any]:
    blocks = re.findall(r"^```python\n(.*?)^```$", PAGE.read_text("utf-8"), re.M | re.S)
    names: dict[str, Any] = {}
    exec(compile(next(block for block in blocks if f"def {name}(" in block), str(PAGE), "exec"), names)
    return names[name]
