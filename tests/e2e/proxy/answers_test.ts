// The model proxy's cache of whole answers: what is stored, what is part of the key, and what passes through.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { brotliCompressSync, gzipSync } from "node:zlib";
import { connect } from "../../support/clients/resp_client.ts";
import { until } from "../../support/polling.ts";
import { EVENT_HEADERS, sendJson } from "../../support/proxy/mock_model.ts";
import { answerEvents, CHAT_APIS, wholeAnswer } from "../../support/proxy/model_answers.ts";
import {
  CHAT,
  chat,
  keyOf,
  ProxyClient,
  proxyFlags,
  proxySteps,
  received,
  startProxy,
} from "../../support/proxy/proxy_client.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { startServer } from "../../support/servers/server.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";

const ANSWER = wholeAnswer("chat/completions", "id", ["text"]);
const STORED = "fwd=miss; stored";

Deno.test("the proxy caches whole answers", async (t) => {
  using clock = new ServerClock();
  await using setup = await startProxy({
    clock,
    flags: ["--proxy-cache-path", "/v2/models/*/infer", "--proxy-ignore-header", "X-Trace"],
  });
  const { model, proxy, server } = setup;
  const statusOf = async (body: object | string, headers = {}, path = CHAT) =>
    (await proxy.post(path, body, headers)).cache;
  const directive = (value: string) => ({ "cache-control": value });
  await proxySteps(t, setup, {
    async "each API's answer is replayed byte for byte, streamed or not"() {
      for (const api of CHAT_APIS) {
        for (const stream of [false, true]) {
          const first = await proxy.post(`/v1/${api}`, chat("a", { stream }));
          const second = await proxy.post(`/v1/${api}`, chat("a", { stream }));
          assert.deepEqual([first.cache, second.cache], [stream ? "fwd=miss" : STORED, "hit"]);
          assert.equal(second.text, first.text);
          assert.equal(second.headers.get("content-type"), first.headers.get("content-type"));
          assert.match(second.headers.get("age")!, /^\d+$/);
        }
      }
      assert.equal(model.calls.length, 6);
      const [key] = await proxy.command("KEYS", "*") as string[];
      assert.match(key, /^proxy:m:[0-9a-f]{64}$/);
      assert.equal(await proxy.command("TTL", key), 86_400);
      assert.match(
        String(await proxy.command("INFO", "proxy")),
        /^proxy_model0:name="m",hits=6,collapsed=0,partial=0,misses=6,.*model_calls=6,.*tokens_saved=78,/m,
      );
      assert.equal(await proxy.metric('mayfly_proxy_requests_total{model="m",result="hit"}'), 6);
      assert.equal(await proxy.metric("mayfly_proxy_input_tokens_saved_total"), 6 * 10);
      assert.equal(await proxy.metric("mayfly_proxy_output_tokens_saved_total"), 6 * 3);
    },

    async "the query, the fields and all but harmless headers are part of the key"() {
      assert.equal(await statusOf(chat("a")), STORED);
      const harmless = ["user-agent", "x-stainless-retry-count", "traceparent", "via", "x-trace"];
      for (const name of harmless) assert.equal(await statusOf(chat("a"), { [name]: "1" }), "hit");
      for (const name of ["authorization", "x-api-key", "cookie", "x-forwarded-user", "x-new"]) {
        for (const value of ["secret-1", "secret-2"]) {
          assert.equal(await statusOf(chat("a"), { [name]: value }), STORED, name);
          assert.equal(model.calls.at(-1)!.headers[name], value);
        }
      }
      assert.equal(await statusOf(chat("a"), {}, `${CHAT}?key=secret-3`), STORED);
      assert.equal(await statusOf(chat("a", { unknown: 1 })), STORED);
      assert.equal(await statusOf(`${JSON.stringify(chat("a"))} `), "hit");
      const keys = await proxy.command("KEYS", "*") as string[];
      using client = await connect(server.port);
      const values = await client.command("MGET", ...keys) as Uint8Array[];
      assert.doesNotMatch(`${Buffer.concat(values)}${server.output().stderr}`, /secret/);
    },

    async "sampled requests pass through unless they opt in, and the first logs how"() {
      for (const temperature of [undefined, 0.7, "0", null]) {
        assert.equal(await statusOf(chat("a", { temperature })), "fwd=bypass; detail=sampled");
      }
      const sampled = chat("a", { temperature: 1 });
      assert.equal(await statusOf(sampled, directive("max-age=60")), STORED);
      assert.equal(await statusOf(sampled, directive("only-if-cached")), "hit");
      assert.equal(await statusOf(sampled), "fwd=bypass; detail=sampled");
      await until("the notice", () => server.output().stderr.includes("--proxy-cache-sampled"));
      assert.equal(await proxy.metric("mayfly_proxy_bypassed_requests_total"), 5);
      await proxy.command("CONFIG", "SET", "cache-rule", "proxy:m:* sampled=yes");
      assert.equal(await statusOf(sampled), "hit");
      assert.equal(await statusOf({ ...sampled, model: "m2" }), "fwd=bypass; detail=sampled");
      await proxy.command("CONFIG", "SET", "cache-rule", "");
    },

    async "requests with state on the server, or an ambiguous body, pass through"() {
      const stateful = [
        ...["conversation", "thread", "container", "mcp_servers", "web_search_options"]
          .map((name) => ({ [name]: {} })),
        { store: true },
        { background: true },
        { tools: [{ type: "function" }, { type: "web_search" }] },
      ];
      for (const fields of stateful) {
        assert.equal(await statusOf(chat("a", fields)), "fwd=bypass; detail=stateful");
      }
      const ambiguous = [
        '{"temperature":0,"temperature":1}',
        '{"temperature":0,"temper\\u0061ture":1}',
        '{"temperature":0,"Store":true}',
        '{"temperature":0',
        "[]",
      ];
      for (const body of ambiguous) assert.equal(await statusOf(body), "fwd=bypass; detail=body");
      assert.equal(
        await statusOf({ temperature: 0 }, {}, "/v1/threads/1/messages"),
        "fwd=bypass; detail=path",
      );
      assert.equal(await proxy.command("DBSIZE"), 0);
      const tools = [{ type: "function" }, { type: "custom" }, { name: "own" }];
      assert.equal(await statusOf(chat("a", { store: false, thread: null, tools })), STORED);
    },

    async "Cache-Control selects, replaces and skips entries"() {
      const missing = await proxy.post(CHAT, chat("a"), directive("only-if-cached"));
      assert.deepEqual([missing.status, missing.headers.get("x-should-retry")], [504, "false"]);
      assert.equal(JSON.parse(missing.text).error.type, "not_cached_error");
      assert.equal((await proxy.post("/v1/files", {}, directive("only-if-cached"))).status, 504);
      assert.equal(model.calls.length, 0);
      const first = await proxy.post(CHAT, chat("a"));
      assert.equal(await statusOf(chat("a"), directive("no-store")), "fwd=request");
      assert.equal((await proxy.post(CHAT, chat("a"), directive("max-age=600"))).text, first.text);
      for (const value of ["no-cache", "max-age=0"]) {
        const fresh = await proxy.post(CHAT, chat("a"), directive(value));
        assert.equal(fresh.cache, "fwd=request; stored");
        assert.notEqual(fresh.text, first.text);
        assert.equal((await proxy.post(CHAT, chat("a"))).text, fresh.text);
      }
      const withinSecond = () => statusOf(chat("a"), directive("max-age=1"));
      clock.advance(1000);
      assert.equal(await withinSecond(), "hit");
      clock.advance(1);
      assert.equal(await withinSecond(), "fwd=request; stored");
    },

    async "errors, no-store and incomplete answers are not stored"() {
      const unfinished = { choices: [{ index: 0, finish_reason: null }] };
      const answers = [
        ["status", 429, { error: { message: "slow down" } }, {}],
        ["no-store", 200, ANSWER, directive("private, no-store")],
        ["encoding", 200, ANSWER, { "content-encoding": "other" }],
        ["incomplete", 200, { ...ANSWER, error: { code: 1 } }, {}],
        ["incomplete", 200, unfinished, {}],
      ] as const;
      for (const [detail, status, body, headers] of answers) {
        model.behave = (call) => sendJson(call, body, status, headers);
        const { cache, text, status: seen } = await proxy.post(CHAT, chat("a"));
        assert.deepEqual(
          [cache, seen, JSON.parse(text)],
          [`fwd=miss; detail=${detail}`, status, body],
        );
      }
      model.reset();
      assert.equal(await statusOf(chat("a", { n: 2 })), "fwd=miss; detail=incomplete");
      assert.equal(await proxy.command("DBSIZE"), 0);
    },

    async "a body that ends with its connection is judged by its content"() {
      const answerWith = (type: string, body: string) =>
        model.behave = ({ response }) =>
          response.socket!.end(`HTTP/1.0 200 OK\r\ncontent-type: ${type}\r\n\r\n${body}`);
      const events = answerEvents("chat/completions", "id", ["a"]);
      for (const count of [1, 2, 3]) {
        answerWith("text/event-stream", events.slice(0, count).join(""));
        assert.equal((await proxy.post(CHAT, chat("a"))).isCut, count === 1);
        assert.equal(await proxy.command("DBSIZE"), count === 3 ? 1 : 0);
      }
      for (const body of ["[1,", '{"error":"x"}']) {
        answerWith("application/json", body);
        assert.equal(await statusOf({}, {}, "/v2/models/m/infer"), "fwd=miss; detail=incomplete");
      }
    },

    async "a listed path stores no empty body, and none without a type and a length"() {
      const cases = [
        [{}, "RIFF", "detail=stream"],
        [{ "content-type": "audio/wav" }, "", "detail=incomplete"],
        [{ "content-length": "0" }, "", "detail=incomplete"],
        [{ "content-length": "4" }, "RIFF", "hit"],
        [{ "content-type": "text/html" }, "RIFF", "hit"],
      ] as const;
      for (const [headers, body, outcome] of cases) {
        model.behave = ({ response }) => {
          response.writeHead(200, headers).flushHeaders();
          response.end(body);
        };
        await proxy.post("/v2/models/m/infer", { headers });
        const { cache, text } = await proxy.post("/v2/models/m/infer", { headers });
        assert.deepEqual([cache.split("; ").at(-1), text], [outcome, body]);
      }
      assert.equal(await proxy.command("DBSIZE"), 2);
    },

    async "a request with side effects is not repeated when its connection closes"() {
      for (
        const [path, body] of [["/v1/batches", {}], [CHAT, chat("a", { store: true })]] as const
      ) {
        model.reset();
        await proxy.post(path, body);
        model.behave = ({ response }) => response.destroy();
        assert.deepEqual([(await proxy.post(path, body)).status, model.calls.length], [502, 2]);
      }
    },

    async "headers are stored, except cookies and rate limits, and bodies are decoded"() {
      for (
        const [encoding, compress] of [["gzip", gzipSync], ["br", brotliCompressSync]] as const
      ) {
        model.behave = ({ response }) =>
          response.writeHead(200, {
            "content-encoding": encoding,
            "set-cookie": "a=1",
            "x-ratelimit-remaining-tokens": "5",
            "x-own": "kept",
            "cache-status": "gateway; fwd=miss",
          }).end(compress(JSON.stringify(ANSWER)));
        const first = await proxy.post(CHAT, chat(encoding)),
          hit = await proxy.post(CHAT, chat(encoding));
        const names = ["x-own", "set-cookie", "x-ratelimit-remaining-tokens", "content-encoding"];
        assert.deepEqual(names.map((name) => first.headers.get(name)), ["kept", "a=1", "5", null]);
        assert.deepEqual(names.map((name) => hit.headers.get(name)), ["kept", null, null, null]);
        assert.equal(
          hit.headers.get("cache-status"),
          `gateway; fwd=miss, mayfly; hit; key="${keyOf(hit)}"`,
        );
        assert.deepEqual(JSON.parse(hit.text), ANSWER);
        assert.deepEqual(JSON.parse((await proxy.post("/other", {})).text), ANSWER);
      }
    },

    async "a listed path caches binary bodies under the model in its path, but no stream"() {
      const path = "/v2/models/resnet/infer", body = Uint8Array.of(0, 255, 128, 10);
      model.behave = ({ response, body }) => response.end(body.reverse());
      for (const expected of [STORED, "hit"]) {
        const response = await proxy.open(path, body);
        assert.equal(
          response.headers.get("cache-status")!.split("; key=")[0],
          `mayfly; ${expected}`,
        );
        assert.deepEqual(await response.bytes(), body.toReversed());
      }
      assert.equal(await proxy.command("DELPREFIX", "proxy:resnet:"), 1);
      model.behave = ({ response }) => response.writeHead(200, EVENT_HEADERS).end("data: 1\n\n");
      assert.equal(await statusOf(body, {}, path), "fwd=miss; detail=stream");
      model.behave = (call) => sendJson(call, [{ index: 0, score: 1 }]);
      assert.equal(await statusOf({ query: "a" }, {}, "/rerank"), STORED);
    },

    async "a model's name is encoded, so that its prefix matches no other model"() {
      for (const name of ["llama3", "llama3:8b", "é\r\n{x}".repeat(100)]) {
        assert.equal(await statusOf(chat("a", { model: name })), STORED);
      }
      assert.equal(await proxy.command("DELPREFIX", "proxy:llama3:"), 1);
      for (const key of await proxy.command("KEYS", "*") as string[]) {
        assert.match(key, /^proxy:[\w%]{1,128}:[0-9a-f]{64}$/);
      }
    },

    async "the number of model labels is bounded"() {
      for (let i = 0; i < 200; i++) await proxy.post(CHAT, { model: `m${i}` });
      const lines = String(await proxy.command("INFO", "proxy")).match(/^proxy_model/gm)!;
      assert.ok(lines.length <= 2 * 64 + 1, `${lines.length} lines`);
      assert.equal(await proxy.metric("mayfly_proxy_bypassed_requests_total"), 200);
    },

    async "a value that is not an entry is replaced, and a key of another type is left alone"() {
      await proxy.post(CHAT, chat("a"));
      const [key] = await proxy.command("KEYS", "*") as string[];
      await proxy.command("SET", key, "MFP1 and then rubbish");
      assert.deepEqual([await statusOf(chat("a")), await statusOf(chat("a"))], [STORED, "hit"]);
      await proxy.command("DEL", key);
      await proxy.command("RPUSH", key, "x");
      assert.equal(await statusOf(chat("a")), "fwd=bypass; detail=store");
    },

    async "requests are answered while the store is full or paused"() {
      const [, maxmemory] = await proxy.command("CONFIG", "GET", "maxmemory") as string[];
      await proxy.command("CONFIG", "SET", "maxmemory", "1");
      assert.equal(await statusOf(chat("a")), "fwd=miss; detail=store");
      await proxy.command("CONFIG", "SET", "maxmemory", maxmemory);
      await proxy.command("CLIENT", "PAUSE", "60000");
      const { cache, status } = await proxy.post(CHAT, chat("a"));
      await proxy.command("CLIENT", "UNPAUSE");
      assert.deepEqual([status, cache], [200, "fwd=bypass; detail=store"]);
    },

    async "large requests and answers are cached, and pass through above 32 MiB"() {
      for (const [mib, statuses] of [[3, [STORED, "hit"]], [33, []]] as const) {
        const content = "x".repeat(mib * 2 ** 20), body = JSON.stringify(chat(content));
        for (const expected of mib < 32 ? statuses : ["fwd=bypass; detail=size"]) {
          assert.equal(await statusOf(new Blob([body]).stream()), expected);
          assert.equal(model.calls.at(-1)!.body.length, body.length);
        }
        const answer = wholeAnswer("chat/completions", "id", [content]);
        model.behave = (call) => sendJson(call, answer);
        const callsBefore = model.calls.length;
        // Whether a miss also says what was stored depends on how fast the answer arrives.
        for (const expected of mib < 32 ? ["fwd=miss", "hit"] : ["fwd=miss"]) {
          const { cache, text } = await proxy.post(CHAT, chat(`${mib}`));
          assert.ok(cache.startsWith(expected) && text === JSON.stringify(answer), cache);
        }
        assert.equal(model.calls.length, callsBefore + 1);
        assert.equal(await proxy.command("DBSIZE"), 2);
        model.reset();
      }
    },

    async "other requests pass through with their method, cookies, redirects and empty bodies"() {
      model.behave = ({ response, url }) =>
        response.writeHead(Number(url.slice(1, 4)), {
          location: "/x",
          "set-cookie": ["a=1", "b=2"],
        })
          .end();
      for (const [method, status] of [["GET", 302], ["DELETE", 204], ["HEAD", 200]] as const) {
        const { headers, ...rest } = await received(
          await fetch(`${proxy.url}/${status}?a=%20b`, { method, redirect: "manual" }),
        );
        assert.deepEqual(rest, {
          status,
          cache: "fwd=bypass; detail=path",
          text: "",
          isCut: false,
        });
        assert.deepEqual(headers.getSetCookie(), ["a=1", "b=2"]);
        const call = model.calls.at(-1)!;
        assert.deepEqual([call.method, call.url], [method, `/${status}?a=%20b`]);
      }
      await proxy.post("/200", "x".repeat(1e6));
      assert.equal(model.calls.at(-1)!.headers["content-length"], "1000000");
    },

    async "an upload that its client abandons never looks complete to the model"() {
      const head = "POST /v1/files HTTP/1.1\r\nhost: localhost\r\ntransfer-encoding: chunked";
      const connection = await Deno.connect({ hostname: "127.0.0.1", port: proxy.port });
      await connection.write(new TextEncoder().encode(`${head}\r\n\r\n4\r\npart\r\n`));
      await until("the upload starts", () => model.uploadCount === 1);
      connection.close();
      await until("the upload ends", () => model.uploadCount === 0);
      assert.deepEqual(model.calls, []);
    },

    async "a short answer keeps one length, and its headers do not wait for its body"() {
      model.behave = ({ response }) => response.writeHead(200, { "content-length": 2 }).end("ok");
      const text = await proxy.raw("GET /other HTTP/1.1\r\nHost: localhost\r\nX-A: 1\r\nx-a: 2");
      assert.deepEqual(text.match(/content-length: \d+|ok$/g), ["content-length: 2", "ok"]);
      assert.equal(model.calls[0].headers["x-a"], "1, 2");
      model.behave = ({ response }) =>
        response.writeHead(200, { "content-length": 2 }).flushHeaders();
      const response = await proxy.open("/other", {});
      model.calls[1].response.end("ok");
      assert.equal(await response.text(), "ok");
    },

    async "a request that passes through is aborted when its client leaves"() {
      for (const hasHead of [false, true]) {
        model.calls = [];
        model.behave = ({ response }) =>
          hasHead && response.writeHead(200, EVENT_HEADERS).write(":\n");
        const leaving = new AbortController(),
          opened = proxy.open("/other", {}, {}, leaving.signal);
        const [call] = await until("the call", () => model.calls, ({ length }) => length > 0);
        if (hasHead) await (await opened).body!.cancel();
        else leaving.abort();
        await opened.catch(() => {});
        await call.closed;
      }
    },
  });
  assert.doesNotMatch(server.output().stderr, /WARNING(?!.*: the upstream)|ERROR/);
});

Deno.test("cached answers survive kill -9, and need no password", async () => {
  using data = new DataDirectory();
  const flags = [...data.flags("always"), "--proxy-cache-sampled", "--proxy-ttl", "0"];
  await using setup = await startProxy({ flags });
  const first = await setup.proxy.post(CHAT, chat("a", { stream: true, temperature: 1 }));
  const [key] = await setup.proxy.command("KEYS", "*") as string[];
  assert.equal(await setup.proxy.command("TTL", key), -1);
  await setup.server.kill();
  await using server = await startServer({
    workers: 1,
    flags: [...flags, ...proxyFlags(setup.model.url)],
    env: { MAYFLY_REQUIREPASS: "secret" },
  });
  const hit = await (await ProxyClient.of(server)).post(
    CHAT,
    chat("a", { stream: true, temperature: 1 }),
  );
  assert.deepEqual([hit.cache, hit.text], ["hit", first.text]);
});
