// suite: long
// Recordings whose exchanges have secrets, and requests that differ only in unmatched headers.
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { MASK } from "../../../src/proxy/recordings/secret_formats.ts";
import { until } from "../../support/polling.ts";
import { sendJson } from "../../support/proxy/mock_model.ts";
import { CHAT, chat, type ProxyClient } from "../../support/proxy/proxy_client.ts";
import { RecordingRuns } from "../../support/proxy/recording_runs.ts";
import {
  fakeKey,
  GATEWAY_KEY,
  mcpRequest,
  NAMED_EXCHANGES,
  PASSWORD_EXCHANGES,
  SECRET_EXCHANGES,
  SHORT_KEY,
} from "../../support/proxy/secret_exchanges.ts";
import { ROOT } from "../../support/servers/serve_task.ts";

function bearer(key: string): object {
  return { authorization: `Bearer ${key}` };
}

Deno.test("a run with secrets leaves none in its files, and replays with any key", async () => {
  await using runs = await RecordingRuns.start();
  const suite = (key: string, pathSecret: string) => async (proxy: ProxyClient) => {
    const post = async (path: string, body: object): Promise<string> => {
      const { status, text } = await proxy.post(path, body, bearer(key));
      assert.equal(status, 200, text);
      return text;
    };
    runs.model.reset();
    runs.model.wordsOf = () => [...`It is ${key}.`];
    const stream: string = await post(CHAT, chat(`HOME=/\nKEY=${key}\n`, { stream: true }));
    await post(CHAT, chat("Is placeholder-key a word?"));
    await post("/v1/responses", mcpRequest(pathSecret));
    runs.model.behave = (call) => sendJson(call, { token: "fake4Token".repeat(2), for: key });
    const { token } = JSON.parse(await post(`/keys/${key}/tokens`, {}));
    await post(`/sessions/${token}`, { note: `Use ${token}.` });
    return [stream.match(/(?<="content":")[^"]*/g)!.join(""), token];
  };
  const { result, log } = await runs.run("record", suite(GATEWAY_KEY, "fake5Path".repeat(3)));
  assert.deepEqual(result, [`It is ${GATEWAY_KEY}.`, "fake4Token".repeat(2)]);
  assert.deepEqual(
    [runs.pathsWith("fake"), runs.paths().filter((it) => /fake/.test(it))],
    [[], []],
  );
  assert.doesNotMatch(log, /seems to hold/);
  for (const key of [GATEWAY_KEY, fakeKey(2), "placeholder-key", "unused"]) {
    const replayed = await runs.run("replay", suite(key, key === "unused" ? MASK : fakeKey(3)));
    assert.deepEqual(replayed.result, [`It is ${MASK}.`, MASK]);
  }
});

Deno.test("tests that differ in passwords or keys get their own answers, and leave none in a file", async () => {
  await using runs = await RecordingRuns.start();
  const requests: [path: string, body: object][] = [1, 2].flatMap((n): [string, object][] => [
    [CHAT, chat(`Is ${fakeKey(n)} valid?`)],
    [CHAT, chat(`MASTER_KEY=${SHORT_KEY}\nDB_PASSWORD=fake${n}pass\nURL=db://a:fake${n}@h`)],
    [CHAT, chat(`Review: apiKey = process.env.S${n}_API_KEY`)],
    ["/login", { password: `fake${n}` }],
    [CHAT, chat(`db:\n  password: fake${n}pass`)],
    [CHAT, chat("a", { passphrase: `fake${n}` })],
  ]);
  const ask = (proxy: ProxyClient, [path, body]: [string, object]): Promise<string> =>
    proxy.post(path, body, bearer(SHORT_KEY)).then(({ text }) => text);
  const code: string = "apiKey = process.env.S3_API_KEY";
  runs.model.behave = (call) => sendJson(call, { number: call.number, code });
  const { result, log } = await runs.run("record", async (proxy) => {
    const release: () => void = runs.model.hold();
    const all: Promise<string[]> = Promise.all(requests.map((it) => ask(proxy, it)));
    await until("all have reached the model", () => runs.model.callCount === requests.length);
    release();
    return await all;
  });
  assert.deepEqual([runs.pathsWith("fake"), runs.paths().length], [[], requests.length]);
  assert.equal(runs.pathsWith('"digests"').length, 10);
  assert.doesNotMatch(log, /WARNING/);
  const replayed = await runs.run("replay", async (proxy) => {
    assert.match(await ask(proxy, ["/login", { password: "fake3" }]), /only in masked text/);
    return await Array.fromAsync(requests.toReversed(), (it) => ask(proxy, it));
  }, { exitCode: 1 });
  assert.deepEqual(replayed.result.reverse(), result);
});

Deno.test("a run names the earlier file that it cannot assign to one of two requests", async () => {
  await using runs = await RecordingRuns.start();
  const suite = (...digits: number[]) => async (proxy: ProxyClient) => {
    for (const digit of digits) await proxy.post(CHAT, chat(fakeKey(digit)));
  };
  await runs.run("record", suite(1));
  const [path] = runs.paths();
  const { log } = await runs.run("record", suite(1, 2));
  assert.ok(log.includes(`${path} may be the answer to either of two requests`), log);
  assert.equal(runs.model.callCount, 2);
});

Deno.test("a binary answer with a credential, and the use of a masked token, are reported", async () => {
  await using runs = await RecordingRuns.start();
  const { log } = await runs.run("record", async (proxy) => {
    runs.model.behave = ({ response }) => response.end(`\0${GATEWAY_KEY}`);
    assert.equal((await proxy.post("/a", {}, bearer(GATEWAY_KEY))).text, `\0${GATEWAY_KEY}`);
    runs.model.behave = (call) => sendJson(call, {}, 401);
    await proxy.post("/b", {}, bearer(MASK));
  });
  assert.deepEqual(runs.paths(), []);
  assert.match(log, /not recorded: POST \/a: its binary answer has a credential/);
  assert.match(log, /POST \/b got status 401 for a masked token .* --proxy-rerecord/);
});

Deno.test("a folder of 215bb6a replays unchanged, with any key", async () => {
  await using runs = await RecordingRuns.start();
  cpSync(`${ROOT}tests/fixtures/recordings-215bb6a`, runs.dir, { recursive: true });
  const released: string[] = runs.paths();
  for (const mode of ["replay", "record"] as const) {
    await runs.run(mode, async (proxy) => {
      for (const key of [GATEWAY_KEY, fakeKey(9), "placeholder-key", "a"]) {
        for (const [path, body, answer] of SECRET_EXCHANGES) {
          // While recording, a sequence would go on.
          if (mode === "record" && path === "/oauth/token") continue;
          assert.equal((await proxy.post(path, body, bearer(key))).text, JSON.stringify(answer));
        }
        const { text } = await proxy.post(CHAT, chat(`OPENAI_API_KEY=${key}`), bearer(key));
        assert.equal(text, JSON.stringify(SECRET_EXCHANGES[0][2]));
      }
      for (const digit of [2, 3]) {
        const [path, body, answer] = SECRET_EXCHANGES[digit - 1];
        const { text } = await proxy.post(path, body, bearer(fakeKey(digit)));
        assert.equal(text, JSON.stringify(answer));
      }
    });
  }
  assert.deepEqual([runs.paths(), runs.model.callCount], [released, 0]);
});

Deno.test("a folder of 7136592 replays unchanged", async () => {
  await using runs = await RecordingRuns.start();
  cpSync(`${ROOT}tests/fixtures/recordings-7136592`, runs.dir, { recursive: true });
  const released: string[] = runs.paths();
  for (const mode of ["replay", "record"] as const) {
    const { log } = await runs.run(mode, async (proxy) => {
      for (const [path, body, answer] of PASSWORD_EXCHANGES) {
        assert.equal(
          (await proxy.post(path, body, bearer(SHORT_KEY))).text,
          JSON.stringify(answer),
        );
      }
    });
    assert.doesNotMatch(log, /WARNING/);
  }
  assert.deepEqual([runs.paths(), runs.model.callCount], [released, 0]);
});

Deno.test("a folder of 8a1f8a7 replays unchanged, and its samples can be continued", async () => {
  await using runs = await RecordingRuns.start();
  cpSync(`${ROOT}tests/fixtures/recordings-8a1f8a7`, runs.dir, { recursive: true });
  const released: string[] = runs.paths();
  const headers: object = { ...bearer(SHORT_KEY), baggage: "a=b" };
  for (const [mode, rounds] of [["replay", 2], ["record", 1]] as const) {
    const { log } = await runs.run(mode, async (proxy) => {
      for (const [path, body, answer] of Array(rounds).fill(NAMED_EXCHANGES).flat()) {
        assert.equal((await proxy.post(path, body, headers)).text, JSON.stringify(answer));
      }
    });
    assert.doesNotMatch(log, /WARNING/);
  }
  assert.deepEqual([runs.paths(), runs.model.callCount], [released, 0]);
  runs.model.behave = (call) => sendJson(call, { rating: 2 });
  const [path, body] = NAMED_EXCHANGES.at(-1)!;
  for (const mode of ["record", "record", "replay"] as const) {
    await runs.run(mode, async (proxy) => {
      for (const rating of [1, 2]) {
        assert.deepEqual(JSON.parse((await proxy.post(path, body, headers)).text), { rating });
      }
    });
  }
  assert.deepEqual([runs.pathsWith("fake6"), runs.model.callCount], [[], 1]);
});

Deno.test("within a run, a request with another header gets an answer of its own", async () => {
  await using runs = await RecordingRuns.start();
  const ask = async (proxy: ProxyClient, headers: object, prompt = "a"): Promise<unknown> =>
    JSON.parse((await proxy.post(CHAT, chat(prompt), headers)).text).for;
  const { log } = await runs.run("record", async (proxy) => {
    runs.model.behave = (call) =>
      sendJson(call, { id: `${call.number}`, for: call.headers["x-tenant"] ?? "all" });
    for (const tenant of "aba") assert.equal(await ask(proxy, { "x-tenant": tenant }), tenant);
    await ask(proxy, { "x-tenant": "a", "x-shop": "1" });
    assert.equal(runs.model.callCount, 3);
    for (const n of "12") {
      const signed: object = { "authorization": `AWS4-HMAC-SHA256 ${n}`, "x-amz-date": n };
      await ask(proxy, { ...signed, "traceparent": n, "x-irid": n }, "signed");
    }
    assert.equal(runs.model.callCount, 4);
    const release: () => void = runs.model.hold();
    const both = Promise.all([..."ab"].map((it) => ask(proxy, { "x-tenant": it }, "at once")));
    await until("both have reached the model", () => runs.model.callCount === 6);
    release();
    assert.deepEqual(await both, ["a", "b"]);
  });
  assert.equal(runs.paths().length, 3);
  assert.match(
    log,
    /differs only in x-tenant got another answer .*--proxy-record-header x-tenant\n/,
  );
  assert.doesNotMatch(log, /x-shop/);
  const later = await runs.run("record", (proxy) => ask(proxy, { "x-tenant": "b" }));
  assert.deepEqual([later.result, runs.model.callCount], ["a", 6]);
});
