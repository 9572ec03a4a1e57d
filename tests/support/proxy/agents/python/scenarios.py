"""The tests of an agent, written once for all Python SDKs. Each returns the texts it received.

A client has only the methods for which its SDK and API have the feature. They correspond to those of
../javascript/agent_client.ts.
"""
import re
from functools import partial

API_KEY = "not-a-key"
# More steps than any tool loop or job of the simulated providers takes.
STEPS_MAX = 6
MODES = {"whole": False, "streamed": True}


def weather(city: str) -> str:
    """Returns the weather in a city."""
    return f"rain in {city}"


def agent_scenarios(client):
    """Yields the name and function of each scenario for which the client has the features."""
    for mode, is_streamed in MODES.items():
        for method, name, scenario in [
            ("run_tools", "tool loop", tool_loop),
            ("converse", "conversation", story),
            ("ask", "rate limit", rate_limit),
            ("stream_job" if is_streamed else "start_job", "background jobs", equal_jobs),
        ]:
            if hasattr(client, method):
                yield f"{name}, {mode}", partial(scenario, client, is_streamed)
    for feature, name, scenario in [
        ("has_overload_events", "overload, streamed", overload),
        ("upload", "uploads", uploads),
        ("start_batch", "batch", batch),
    ]:
        if hasattr(client, feature):
            yield name, partial(scenario, client)


def miss_scenarios(client):
    """Yields scenarios that ask one question each."""
    if hasattr(client, "ask"):
        for mode, is_streamed in MODES.items():
            yield f"miss, {mode}", partial(question, client, is_streamed)


def question(client, is_streamed, title):
    return [client.ask(title, is_streamed)]


def matching(pattern, text):
    assert re.search(pattern, text), f"{text!r} does not match {pattern}"
    return text


def tool_loop(client, is_streamed, title):
    return [matching("rain in Oslo.*rain in Rome.*rain in Lima", client.run_tools(title, is_streamed))]


def story(client, is_streamed, title):
    """The fourth message is retried after a 429, which must not shift the answer of the fifth."""
    say = client.converse(title, is_streamed)
    limited = f"{title}: rate limit"
    messages = [title, "Go on", "Go on", limited, limited]
    return [matching(f"^Turn {turn},", say(message)) for turn, message in enumerate(messages, 1)]


def rate_limit(client, is_streamed, title):
    return [matching("^Turn 1, attempt 2:", client.ask(title, is_streamed))]


def overload(client, title):
    """No SDK repeats a stream that has begun, so the application does."""
    try:
        text = client.ask(title, True)
    except Exception as error:
        matching("Overloaded", str(error))
        text = client.ask(title, True)
    return [matching("^Turn 1, attempt 2:", text)]


def equal_jobs(client, is_streamed, title):
    start = client.stream_job if is_streamed else client.start_job
    first = start(title)
    client.cancel_job(first)
    second = start(title)
    assert second != first, "the second job is the first"
    statuses, texts = zip(*[client.poll_job(job) for job in [second, second, first]])
    assert statuses == ("in_progress", "completed", "cancelled"), statuses
    return [first, second, matching("^Turn 1, attempt 2:", texts[1])]


def uploads(client, title):
    """The files have one name and size, so Gemini's two uploads start with equal requests."""
    first = client.upload("notes.txt", b"apples")
    second = client.upload("notes.txt", b"lemons")
    texts = [
        matching("apples", client.ask_about(first, title, False)),
        matching("lemons", client.ask_about(second, title, True)),
    ]
    client.describe_file(first)
    client.remove_file(first)
    try:
        client.describe_file(first)
    except Exception as error:
        matching("was not found", str(error))
        return texts
    raise AssertionError("the deleted file still exists")


def batch(client, title):
    fruits = ["apples", "lemons"]
    batch_id = client.start_batch([f"{title}: {fruit}" for fruit in fruits])
    assert any(client.has_batch_ended(batch_id) for _ in range(STEPS_MAX)), "it does not end"
    return [matching(fruit, text) for fruit, text in zip(fruits, client.batch_results(batch_id), strict=True)]
