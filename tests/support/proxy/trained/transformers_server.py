"""Whisper and SmolLM2 behind `transformers serve`, with OpenAI's SDK. `ask` needs Piper's WAV files."""
from pathlib import Path

from openai import OpenAI

from command_line import HOST, TEXTS, become, main

CHAT_MODEL = "HuggingFaceTB/SmolLM2-135M-Instruct"


def serve(port):
    become("transformers", "serve", "--host", HOST, "--port", port, "--device", "cpu", "--dtype", "float32")


def ask(url):
    client = OpenAI(base_url=f"{url}/v1", api_key="unused", max_retries=0)
    for index, text in enumerate(TEXTS[:2]):
        file = Path(f"{index}.wav")
        yield client.audio.transcriptions.create(model="openai/whisper-tiny", file=file, temperature=0).text
        stream = client.chat.completions.create(
            model=CHAT_MODEL,
            messages=[{"role": "user", "content": text}],
            temperature=0,
            max_tokens=8,
            stream=True,
            stream_options={"include_usage": index == 0},
        )
        yield "".join(choice.delta.content or "" for chunk in stream for choice in chunk.choices)
        questions = {"pleased": {"type": "noul", "instructions": "Is the writer pleased?"}}
        yield client.post("/systemone", body={"model": CHAT_MODEL, "state": text, "questions": questions}, cast_to=object)


main(serve, ask)
