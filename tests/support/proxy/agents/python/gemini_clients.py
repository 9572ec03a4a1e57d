"""The scenarios' clients for Gemini's Python SDK."""
import io

from google import genai

from scenarios import API_KEY, weather

MODEL = "gemini-2.5-flash"


def clients(urls):
    # This SDK retries only if it is asked to.
    retries = {"attempts": 3, "initial_delay": 0.01, "jitter": 0.01}
    options = {"base_url": urls["gemini"], "retry_options": retries, "timeout": 30_000}
    sdk = genai.Client(api_key=API_KEY, http_options=options)
    return {"content": Content(sdk), "interactions": Interactions(sdk)}


def joined(chunks):
    return "".join(part.text or "" for chunk in chunks for part in chunk.parts)


class Content:
    def __init__(self, sdk):
        self.sdk = sdk

    def ask(self, contents, is_streamed, config=None):
        request = {"model": MODEL, "contents": contents, "config": config}
        if is_streamed:
            return joined(self.sdk.models.generate_content_stream(**request))
        return self.sdk.models.generate_content(**request).text

    def run_tools(self, prompt, is_streamed):
        return self.ask(prompt, is_streamed, {"tools": [weather]})

    def converse(self, _title, is_streamed):
        chat = self.sdk.chats.create(model=MODEL)
        return lambda text: joined(chat.send_message_stream(text)) if is_streamed else chat.send_message(text).text

    def upload(self, name, data):
        return self.sdk.files.upload(file=io.BytesIO(data), config={"display_name": name, "mime_type": "text/plain"})

    def ask_about(self, file, prompt, is_streamed):
        return self.ask([prompt, file], is_streamed)

    def describe_file(self, file):
        self.sdk.files.get(name=file.name)

    def remove_file(self, file):
        self.sdk.files.delete(name=file.name)

    def start_batch(self, prompts):
        return self.sdk.batches.create(model=MODEL, src=[{"contents": text} for text in prompts]).name

    def has_batch_ended(self, name):
        return self.sdk.batches.get(name=name).state == "JOB_STATE_SUCCEEDED"

    def batch_results(self, name):
        return [each.response.text for each in self.sdk.batches.get(name=name).dest.inlined_responses]


class Interactions:
    def __init__(self, sdk):
        self.sdk = sdk

    def start_job(self, prompt):
        return self.sdk.interactions.create(model=MODEL, input=prompt, background=True).id

    def cancel_job(self, job_id):
        self.sdk.interactions.cancel(job_id)

    def poll_job(self, job_id):
        interaction = self.sdk.interactions.get(job_id)
        return interaction.status, interaction.output_text or ""
