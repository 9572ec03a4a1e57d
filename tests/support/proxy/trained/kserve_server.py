"""SST-2 behind KServe, with its own client, which gives each request a random ID."""
import asyncio

import kserve
import uvicorn

import sentiment
from command_line import HOST, main


class Sentiment(kserve.Model):
    def predict(self, payload, headers=None):
        logits = sentiment.predict(payload.inputs[0].as_numpy())
        output = kserve.InferOutput("logits", list(logits.shape), "FP32", logits.flatten().tolist())
        return kserve.InferResponse(payload.id, self.name, [output])


class LoopbackConfig(uvicorn.Config):
    """KServe has no setting for its address."""

    def __init__(self, *args, **options):
        super().__init__(*args, **{**options, "host": HOST})


def serve(port):
    uvicorn.Config = LoopbackConfig
    sentiment.weights()
    model = Sentiment("sst2")
    model.ready = True
    kserve.ModelServer(http_port=port, enable_grpc=False).start([model])


async def classify(url):
    client = kserve.InferenceRESTClient(kserve.RESTConfig(protocol="v2"))
    answers = []
    for is_binary in False, True:
        for tokens in sentiment.token_batches():
            tensor = kserve.InferInput("tokens", list(tokens.shape), "INT64")
            tensor.set_data_from_numpy(tokens, is_binary)
            response = await client.infer(url, kserve.InferRequest("sst2", [tensor]), model_name="sst2")
            answers.append(sentiment.described(response.outputs[0].as_numpy()))
    return answers


main(serve, lambda url: asyncio.run(classify(url)))
