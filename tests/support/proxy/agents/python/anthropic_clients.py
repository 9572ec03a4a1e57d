"""The scenarios' client for Anthropic's Python SDK."""
from anthropic import Anthropic, beta_tool

from scenarios import API_KEY, weather


def clients(urls):
    return {"messages": Messages(Anthropic(base_url=urls["anthropic"], api_key=API_KEY, timeout=30))}


def request_of(content):
    return {"model": "claude-opus-4-6", "max_tokens": 100, "messages": [{"role": "user", "content": content}]}


def send(messages, content, is_streamed, **fields):
    if not is_streamed:
        return messages.create(**request_of(content), **fields)
    with messages.stream(**request_of(content), **fields) as stream:
        return stream.get_final_message()


class Messages:
    has_overload_events = True

    def __init__(self, sdk):
        self.sdk = sdk

    def ask(self, prompt, is_streamed):
        return send(self.sdk.messages, prompt, is_streamed).content[0].text

    def run_tools(self, prompt, is_streamed):
        tools = [beta_tool(weather)]
        runner = self.sdk.beta.messages.tool_runner(**request_of(prompt), tools=tools, stream=is_streamed)
        return runner.until_done().content[0].text

    def converse(self, _title, is_streamed):
        fields = {"tools": [{"type": "code_execution_20250825", "name": "code_execution"}]}

        def say(text):
            message = send(self.sdk.messages, text, is_streamed, **fields)
            fields["container"] = message.container.id
            return message.content[0].text

        return say

    def upload(self, name, data):
        return self.sdk.beta.files.upload(file=(name, data, "text/plain")).id

    def ask_about(self, file_id, prompt, is_streamed):
        document = {"type": "document", "source": {"type": "file", "file_id": file_id}}
        content = [{"type": "text", "text": prompt}, document]
        return send(self.sdk.beta.messages, content, is_streamed).content[0].text

    def describe_file(self, file_id):
        self.sdk.beta.files.retrieve_metadata(file_id)

    def remove_file(self, file_id):
        self.sdk.beta.files.delete(file_id)

    def start_batch(self, prompts):
        requests = [{"custom_id": f"r{index}", "params": request_of(text)} for index, text in enumerate(prompts)]
        return self.sdk.messages.batches.create(requests=requests).id

    def has_batch_ended(self, batch_id):
        return self.sdk.messages.batches.retrieve(batch_id).processing_status == "ended"

    def batch_results(self, batch_id):
        return [line.result.message.content[0].text for line in self.sdk.messages.batches.results(batch_id)]
