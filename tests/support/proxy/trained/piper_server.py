"""A voice behind Piper's HTTP server, which has no client of its own. `ask` also saves its WAV files."""
import hashlib
from pathlib import Path

import requests
from huggingface_hub import hf_hub_download

from command_line import HOST, TEXTS, become, main

VOICES = "rhasspy/piper-voices"
VOICE = "en/en_US/ljspeech/medium/en_US-ljspeech-medium.onnx"


def serve(port):
    hf_hub_download(VOICES, f"{VOICE}.json")
    become("python", "-m", "piper.http_server", "--host", HOST, "--port", port, "-m", hf_hub_download(VOICES, VOICE))


def ask(url):
    requests.get(f"{url}/voices").raise_for_status()
    for index, text in enumerate(TEXTS):
        # Without noise, Piper repeats its output exactly.
        audio = requests.post(f"{url}/synthesize", json={"text": text, "noise_scale": 0, "noise_w_scale": 0}).content
        Path(f"{index}.wav").write_bytes(audio)
        yield [audio[:4].decode(), hashlib.sha256(audio).hexdigest()]


main(serve, ask)
