"""The scenarios' clients for OpenAI's Python SDK."""
import json

from openai import OpenAI

from scenarios import API_KEY, STEPS_MAX, weather

MODEL = "gpt-4o"
WEATHER = {
    "name": "weather",
    "parameters": {"type": "object", "properties": {"city": {"type": "string"}}, "required": ["city"]},
}


def clients(urls):
    sdk = OpenAI(base_url=f"{urls['openai']}/v1", api_key=API_KEY, timeout=30)
    return {"chat": Chat(sdk), "responses": Responses(sdk)}


class Chat:
    def __init__(self, sdk):
        self.completions = sdk.chat.completions

    def send(self, is_streamed, **fields):
        if not is_streamed:
            return self.completions.create(model=MODEL, **fields).choices[0].message
        with self.completions.stream(model=MODEL, **fields) as stream:
            return stream.get_final_completion().choices[0].message

    def ask(self, prompt, is_streamed):
        return self.send(is_streamed, messages=[{"role": "user", "content": prompt}]).content

    def run_tools(self, prompt, is_streamed):
        messages = [{"role": "user", "content": prompt}]
        tools = [{"type": "function", "function": {**WEATHER, "strict": True}}]
        for _ in range(STEPS_MAX):
            message = self.send(is_streamed, messages=messages, tools=tools)
            if not message.tool_calls:
                break
            messages.append(message)
            for call in message.tool_calls:
                result = weather(**json.loads(call.function.arguments))
                messages.append({"role": "tool", "tool_call_id": call.id, "content": result})
        return message.content


class Responses:
    def __init__(self, sdk):
        self.sdk = sdk

    def send(self, is_streamed, **fields):
        if not is_streamed:
            return self.sdk.responses.create(model=MODEL, **fields)
        with self.sdk.responses.stream(model=MODEL, **fields) as stream:
            return stream.get_final_response()

    def ask(self, prompt, is_streamed):
        return self.send(is_streamed, input=prompt).output_text

    def run_tools(self, prompt, is_streamed):
        items = [{"role": "user", "content": prompt}]
        for _ in range(STEPS_MAX):
            response = self.send(is_streamed, input=items, tools=[{"type": "function", **WEATHER}])
            if response.output_text:
                break
            items += response.output
            for call in response.output:
                result = weather(**json.loads(call.arguments))
                items.append({"type": "function_call_output", "call_id": call.call_id, "output": result})
        return response.output_text

    def converse(self, _title, is_streamed):
        conversation = self.sdk.conversations.create()
        return lambda text: self.send(is_streamed, input=text, conversation=conversation.id).output_text

    def start_job(self, prompt):
        return self.send(False, input=prompt, background=True).id

    def stream_job(self, prompt):
        with self.sdk.responses.create(model=MODEL, input=prompt, background=True, stream=True) as stream:
            return next(stream).response.id

    def cancel_job(self, job_id):
        self.sdk.responses.cancel(job_id)

    def poll_job(self, job_id):
        response = self.sdk.responses.retrieve(job_id)
        return response.status, response.output_text

    def upload(self, name, data):
        return self.sdk.files.create(file=(name, data), purpose="user_data").id

    def ask_about(self, file_id, prompt, is_streamed):
        content = [{"type": "input_text", "text": prompt}, {"type": "input_file", "file_id": file_id}]
        return self.send(is_streamed, input=[{"role": "user", "content": content}]).output_text

    def describe_file(self, file_id):
        self.sdk.files.retrieve(file_id)

    def remove_file(self, file_id):
        self.sdk.files.delete(file_id)

    def start_batch(self, prompts):
        url = "/v1/responses"
        bodies = [{"model": MODEL, "input": text} for text in prompts]
        lines = [
            json.dumps({"custom_id": f"r{index}", "method": "POST", "url": url, "body": body})
            for index, body in enumerate(bodies)
        ]
        file = self.sdk.files.create(file=("batch.jsonl", "\n".join(lines).encode()), purpose="batch")
        return self.sdk.batches.create(input_file_id=file.id, endpoint=url, completion_window="24h").id

    def has_batch_ended(self, batch_id):
        return self.sdk.batches.retrieve(batch_id).status == "completed"

    def batch_results(self, batch_id):
        output = self.sdk.files.content(self.sdk.batches.retrieve(batch_id).output_file_id)
        responses = [json.loads(line)["response"]["body"] for line in output.text.splitlines()]
        return [response["output"][0]["content"][0]["text"] for response in responses]
