"""The two commands of each server's script: `serve PORT`, and `ask URL`, which prints the answers."""
import json
import os
import sys

HOST = "127.0.0.1"
SENTIMENT_MODEL = "distilbert/distilbert-base-uncased-finetuned-sst-2-english"
TEXTS = [f"the {thing} was {quality}" for thing in ("film", "food", "music") for quality in ("wonderful", "terrible")]


def main(serve, ask):
    command, argument = sys.argv[1:]
    if command == "serve":
        serve(int(argument))
    else:
        print(json.dumps(list(ask(argument))))


def become(program, *args):
    """Replaces this process with a program of the same environment."""
    path = os.path.join(os.path.dirname(sys.executable), program)
    os.execv(path, [path, *map(str, args)])
