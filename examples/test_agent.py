# An agent that lets the model choose a tool, and its tests, which docs/recordings.md records and replays.
import json
import unittest

from openai import NotFoundError, OpenAI

client = OpenAI(base_url="http://127.0.0.1:7272/v1", api_key="unused")
TOOLS = {"weather": lambda: "It is raining.", "clock": lambda: "It is noon."}
CHOICE = {"type": "json_schema", "json_schema": {"name": "tool", "schema": {"enum": list(TOOLS)}}}

def agent(question, model="llama3.2"):
    messages = [{"role": "user", "content": f"Choose weather or clock to answer: {question}"}]
    reply = client.chat.completions.create(model=model, messages=messages, response_format=CHOICE)
    tool = json.loads(reply.choices[0].message.content)
    messages += [{"role": "assistant", "content": tool}, {"role": "user", "content": TOOLS[tool]()}]
    stream = client.chat.completions.create(model=model, messages=messages, stream=True)
    return "".join(chunk.choices[0].delta.content or "" for chunk in stream)

class AgentTest(unittest.TestCase):
    def test_weather(self):
        self.assertTrue(agent("Do I need an umbrella?"))

    def test_clock(self):
        self.assertTrue(agent("Is it time for lunch?"))

    def test_unknown_model(self):
        with self.assertRaises(NotFoundError):
            agent("Hello", model="missing")
