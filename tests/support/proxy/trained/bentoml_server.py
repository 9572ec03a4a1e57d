"""ResNet-18 for uploads and SST-2 for batches behind BentoML, with its own client."""
from pathlib import Path

import bentoml

import images
import sentiment
from command_line import HOST, become, main


@bentoml.service
class Models:
    def __init__(self):
        images.network()
        sentiment.weights()

    @bentoml.api
    def classify(self, image: Path) -> dict:
        return images.predict(image)

    @bentoml.api(batchable=True)
    def rate(self, rows: list[list[int]]) -> list[list]:
        return [sentiment.described(logits) for logits in sentiment.predict(rows)]


def serve(port):
    become("bentoml", "serve", "bentoml_server:Models", "--host", HOST, "--port", port, "--working-dir", Path(__file__).parent)


def ask(url):
    rows = [tokens[0].tolist() for tokens in sentiment.token_batches()]
    with bentoml.SyncHTTPClient(url) as client:
        for start in range(4):
            yield client.rate(rows=rows[start : start + 3])
        for path in images.pictures():
            yield client.classify(image=path)


if __name__ == "__main__":
    main(serve, ask)
