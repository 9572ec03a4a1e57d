"""sdks.py BASE_URL: 20 equal requests of each kind from Python's SDKs, with their default settings."""
import asyncio
import os
import sys

# LiteLLM would otherwise download these lists.
os.environ.update(LITELLM_LOCAL_MODEL_COST_MAP="True", LITELLM_LOCAL_ANTHROPIC_BETA_HEADERS="True")

import litellm
from openai import AsyncOpenAI

BASE_URL = sys.argv[1]


async def all_equal(request):
    answers = await asyncio.gather(*(request() for _ in range(20)))
    answers.append(await request())
    assert answers[0] and all(answer == answers[0] for answer in answers), answers


async def main():
    client = AsyncOpenAI(base_url=BASE_URL, api_key="fake")
    lite = {"model": "openai/m", "api_base": BASE_URL, "api_key": "fake"}

    def chat(content):
        return {"messages": [{"role": "user", "content": content}], "temperature": 0}

    async def text_of(stream):
        return "".join([chunk.choices[0].delta.content or "" async for chunk in await stream])

    async def whole():
        return (await client.chat.completions.create(model="m", **chat("openai"))).choices[0].message.content

    async def vectors():
        return [item.embedding for item in (await client.embeddings.create(model="m", input=["a", "b"])).data]

    async def lite_whole():
        return (await litellm.acompletion(**lite, **chat("litellm"))).choices[0].message.content

    await all_equal(whole)
    await all_equal(lambda: text_of(client.chat.completions.create(model="m", stream=True, **chat("openai"))))
    await all_equal(vectors)
    await all_equal(lite_whole)
    await all_equal(lambda: text_of(litellm.acompletion(stream=True, **lite, **chat("litellm"))))
    print("all passed")


asyncio.run(main())
