"""SST-2 behind Infinity, with its own client and overlapping batches."""
from infinity_client import Client
from infinity_client.api.default import classify
from infinity_client.models import ClassifyInput

from command_line import HOST, SENTIMENT_MODEL, TEXTS, become, main


def serve(port):
    # In larger batches, the last digits of a score would depend on the other texts.
    options = "--served-model-name sst2 --device cpu --batch-size 1 --no-model-warmup --no-bettertransformer"
    become("infinity_emb", "v2", "--host", HOST, "--port", port, "--model-id", SENTIMENT_MODEL, *options.split())


def ask(url):
    with Client(base_url=url) as client:
        for start in range(4):
            body = ClassifyInput.from_dict({"model": "sst2", "input": TEXTS[start : start + 3]})
            yield classify.sync(client=client, body=body).to_dict()["data"]


main(serve, ask)
