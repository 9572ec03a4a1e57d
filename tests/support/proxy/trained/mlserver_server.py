"""SST-2 behind MLServer, with Triton's client, which `mlserver infer` uses."""
import asyncio

from mlserver import MLModel, MLServer, ModelSettings, Settings
from mlserver.codecs import NumpyCodec
from mlserver.types import InferenceResponse

import sentiment
from command_line import HOST, main
from triton_client import classify


class Sentiment(MLModel):
    async def predict(self, payload):
        logits = sentiment.predict(NumpyCodec.decode_input(payload.inputs[0]))
        return InferenceResponse(model_name=self.name, outputs=[NumpyCodec.encode_output("logits", logits)])


async def start(port):
    sentiment.weights()
    settings = Settings(host=HOST, http_port=port, grpc_port=0, metrics_endpoint=None, parallel_workers=0)
    await MLServer(settings).start([ModelSettings(name="sst2", implementation=Sentiment)])


def ask(url):
    return classify(url, is_binary=False, headers={"content-type": "application/json"})


main(lambda port: asyncio.run(start(port)), ask)
