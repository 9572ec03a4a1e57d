"""Requests of Triton's HTTP client, each of which must get its own ID back."""
import uuid

from tritonclient.http import InferenceServerClient, InferInput, InferRequestedOutput

import sentiment


def classify(url, is_binary, has_id=True, **options):
    with InferenceServerClient(url.removeprefix("http://")) as client:
        assert client.get_server_metadata()["name"]
        for tokens in sentiment.token_batches():
            inputs = [InferInput("tokens", tokens.shape, "INT64").set_data_from_numpy(tokens, is_binary)]
            outputs = [InferRequestedOutput("logits", is_binary)]
            request_id = str(uuid.uuid4().int) if has_id else ""
            result = client.infer("sst2", inputs, outputs=outputs, request_id=request_id, **options)
            assert result.get_response().get("id", "") == request_id
            yield sentiment.described(result.as_numpy("logits"))
