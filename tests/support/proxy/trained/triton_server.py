"""SST-2 behind Triton, with PyTriton's client and Triton's own."""
import os
import sysconfig

import numpy as np
from pytriton.client import ModelClient
from pytriton.model_config import Tensor
from pytriton.triton import Triton, TritonConfig

import sentiment
from command_line import HOST, main
from triton_client import classify


def infer(requests):
    return [{"logits": sentiment.predict(request["tokens"])} for request in requests]


def serve(port):
    os.environ["LD_LIBRARY_PATH"] = sysconfig.get_config_var("LIBDIR")
    sentiment.weights()
    config = TritonConfig(http_address=HOST, http_port=port, allow_grpc=False, allow_metrics=False)
    with Triton(config=config) as triton:
        inputs = [Tensor(name="tokens", dtype=np.int64, shape=(-1,))]
        triton.bind("sst2", infer, inputs, [Tensor(name="logits", dtype=np.float32, shape=(2,))])
        triton.serve()


def ask(url):
    with ModelClient(url, "sst2") as client:
        for tokens in sentiment.token_batches():
            yield sentiment.described(client.infer_batch(tokens)["logits"])
    yield from classify(url, is_binary=False)
    yield from classify(url, is_binary=True, model_version="1")
    yield from classify(url, is_binary=True, has_id=False, request_compression_algorithm="gzip")


main(serve, ask)
