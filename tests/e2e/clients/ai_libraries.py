# Runs one library against the server, with its recipe from docs/ai-libraries.md. Prints "all passed" if all went well.
import datetime
import sys
import tempfile

from offline_recipes import recipe

LIBRARY, PORT = sys.argv[1], int(sys.argv[2])
URL = f"redis://127.0.0.1:{PORT}"


def embed(text, **_):
    """Texts about the same topic are close."""
    return [float(topic in text.lower()) for topic in ("france", "weather", "football")] + [0.1]


def redisvl():
    from redisvl.extensions.cache.llm import SemanticCache
    from redisvl.extensions.message_history import MessageHistory
    from redisvl.extensions.router import Route, SemanticRouter
    from redisvl.index import SearchIndex
    from redisvl.query import FilterQuery, TextQuery, VectorQuery
    from redisvl.query.filter import Geo, GeoRadius, Num, Tag
    from redisvl.utils.vectorize import CustomTextVectorizer

    vectorizer = CustomTextVectorizer(embed, lambda texts, **_: [embed(text) for text in texts])
    cache = SemanticCache("cache", vectorizer=vectorizer, redis_url=URL, ttl=60)
    cache.store("What is the capital of France?", "Paris")
    assert [hit["response"] for hit in cache.check("France's capital?")] == ["Paris"]
    assert cache.check("How is the weather?") == []

    routes = [Route(name=topic, references=[f"about {topic}"]) for topic in ("weather", "football")]
    router = SemanticRouter("router", routes, vectorizer=vectorizer, redis_url=URL)
    assert (router("football results").name, router("France").name) == ("football", None)

    history = MessageHistory("chat", redis_url=URL)
    history.store("hello", "hi")
    assert [message["content"] for message in history.get_recent()] == ["hello", "hi"]

    vector = {"dims": 4, "algorithm": "hnsw", "distance_metric": "cosine"}
    fields = [{"name": name, "type": kind} for name, kind in dict(text="text", team="tag", year="numeric", at="geo").items()]
    schema = {
        "index": {"name": "docs", "prefix": "doc", "storage_type": "json"},
        "fields": fields + [{"name": "v", "type": "vector", "attrs": vector}],
    }
    index = SearchIndex.from_dict(schema, redis_url=URL)
    index.create()
    texts = ["travelling in France", "weather reports", "football and weather"]
    index.load([
        {"text": text, "team": f"t-{i % 2}", "year": 2020 + i, "at": f"{i},50", "v": embed(text)}
        for i, text in enumerate(texts)
    ])

    def found(query):
        return [texts.index(hit["text"]) for hit in SearchIndex.from_existing("docs", redis_url=URL).query(query)]

    assert found(VectorQuery(embed("weather"), "v", ["text"], num_results=2)) == [1, 2]
    assert found(VectorQuery(embed("weather"), "v", ["text"], (Tag("team") == "t-0") & (Num("year") > 2020))) == [2]
    assert found(FilterQuery(Geo("at") == GeoRadius(1, 50, 10, "km"), ["text"])) == [1]
    assert found(TextQuery("travel", "text", return_fields=["text"], stopwords=None)) == [0]


def litellm():
    import litellm

    litellm.telemetry = False
    litellm.embedding = lambda input, **_: {"data": [{"embedding": embed(input)}]}
    recipe("cache_answers")("127.0.0.1", PORT, "fake-embedder")

    def answer(question, from_model):
        messages = [{"role": "user", "content": question}]
        return litellm.completion("openai/model", messages, mock_response=from_model).choices[0].message.content

    assert answer("What is the capital of France?", "Paris") == "Paris"
    assert answer("France's capital?", "not from the cache") == "Paris"
    assert answer("How is the weather?", "Sunny") == "Sunny"
    # Only answers with a TTL can be evicted.
    from redis import Redis

    client = Redis.from_url(URL)
    assert {client.ttl(key) > 0 for key in client.scan_iter("litellm*")} == {True}


def feast():
    import pandas
    from feast import Entity, FeatureView, Field, FileSource, ValueType
    from feast.types import Float64, Int64

    now = datetime.datetime.now(datetime.timezone.utc)
    hour = datetime.timedelta(hours=1)
    with tempfile.TemporaryDirectory() as folder:
        rows = pandas.DataFrame({"user_id": [1, 2], "visits": [10, 20], "score": [0.5, 0.25], "at": now - hour})
        rows.to_parquet(f"{folder}/users.parquet")
        user = Entity(name="user", join_keys=["user_id"], value_type=ValueType.INT64)
        schema = [Field(name="visits", dtype=Int64), Field(name="score", dtype=Float64)]
        source = FileSource(path=f"{folder}/users.parquet", timestamp_field="at")
        store = recipe("open_features")(f"127.0.0.1:{PORT}", f"{folder}/registry.db")
        store.apply([user, FeatureView(name="activity", entities=[user], schema=schema, source=source)])
        store.materialize(now - 2 * hour, now)

        def features():
            users = [{"user_id": number} for number in (2, 1, 3)]
            found = store.get_online_features(["activity:visits", "activity:score"], users).to_dict()
            return found["visits"], found["score"]

        assert features() == ([20, 10, None], [0.25, 0.5, None]), features()
        store.write_to_online_store("activity", rows.assign(visits=[11, 21], at=now))
        assert features()[0] == [21, 11, None]
        store.teardown()


globals()[LIBRARY]()
sys.stdout.write("all passed\n")
