// suite: long
// Uploads, gzip data and tensors hit by their content, in the cache and in recordings.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { until } from "../../support/polling.ts";
import {
  form,
  gzipped,
  INFER,
  JSON_LENGTH,
  TENSOR,
  tensors,
} from "../../support/proxy/content_requests.ts";
import { type ModelCall, sendJson } from "../../support/proxy/mock_model.ts";
import { type ProxyClient, proxySteps, startProxy } from "../../support/proxy/proxy_client.ts";
import { RecordingRuns } from "../../support/proxy/recording_runs.ts";

const inputs = [TENSOR];

function idOf({ body, headers }: ModelCall): string {
  return JSON.parse(`${body.subarray(0, Number(headers[JSON_LENGTH] ?? body.length))}`).id;
}

Deno.test("a request's key is its content", async (t) => {
  await using setup = await startProxy({
    flags: [
      "--proxy-cache-path",
      "/own,/v2/models/*/infer",
      "--proxy-cache-rows",
      "/rows texts=[]",
      "--proxy-ignore-field",
      "trace",
    ],
  });
  const { model, proxy } = setup;
  await proxySteps(t, setup, {
    async "uploads and gzip data hit, and reach the model unchanged"() {
      const makers = [
        () => form([["file", new Uint8Array(3)]]),
        () => form([["file", new Uint8Array(5_000_000).map((_, i) => i % 251)]]),
        (timeS: number) => gzipped("a", timeS),
      ];
      for (const make of makers) {
        const sent = make(1);
        const first = await proxy.post("/own", ...sent);
        assert.ok(model.calls.at(-1)!.body.equals(sent[0]));
        const second = await proxy.post("/own", ...make(2));
        assert.deepEqual([second.cache, second.text], ["hit", first.text]);
      }
    },

    async "equal large uploads on all workers cause one call"() {
      const release = model.hold();
      const upload = () => proxy.post("/own", ...form([["file", new Uint8Array(5_000_000)]]));
      const pending = Promise.all(Array.from({ length: 6 }, upload));
      const missCount = async () =>
        /keyspace_misses:(\d+)/.exec(`${await proxy.command("INFO", "stats")}`)![1];
      await until("all have missed", missCount, (count) => Number(count) >= 6);
      release();
      assert.deepEqual(
        [new Set((await pending).map(({ text }) => text)).size, model.calls.length],
        [1, 1],
      );
    },

    async "each client gets its own ID, from a shared call and from a hit"() {
      for (const [i, binary] of [undefined, "ab", undefined, "x".repeat(700_000)].entries()) {
        const answerTo = (id: string) =>
          tensors({ outputs: [{ id: "y".repeat(i === 2 ? 700_000 : 1) }], id }, binary);
        model.behave = (call) => {
          const [body, headers] = answerTo(idOf(call));
          call.response.writeHead(200, { ...headers, "ce-requestid": idOf(call) }).end(body);
        };
        const ask = async (id: string) => {
          const trace = binary ? undefined : id;
          const { text, headers, cache } = await proxy.post(
            INFER,
            ...tensors({ trace, id, inputs, i }, binary),
          );
          const [body, expected] = answerTo(id);
          assert.ok(text === `${body}`, id);
          assert.equal(headers.get(JSON_LENGTH), expected[JSON_LENGTH] ?? null);
          assert.equal(headers.get("ce-requestid"), id.includes("\n") ? null : id);
          return cache;
        };
        const release = model.hold();
        const first = ask("first");
        await until("the call", () => model.calls.length > i);
        const checks = await proxy.leaseChecks();
        const others = ["1", 'é"\n', "a much longer ID", "2"].map(ask);
        await proxy.untilJoined(others.length, checks);
        release();
        await Promise.all([first, ...others]);
        await proxy.untilIdle();
        assert.deepEqual([await ask("late"), model.calls.length], ["hit", i + 1]);
      }
    },

    async "an error never quotes another client's ID"() {
      model.behave = (call) => sendJson(call, { error: idOf(call) }, 400);
      const release = model.hold();
      const first = proxy.post(INFER, { id: "1", inputs });
      await until("the call", () => model.calls.length === 1);
      const pending = Promise.all([first, proxy.post(INFER, { id: "2", inputs })]);
      await proxy.untilJoined(1);
      release();
      assert.deepEqual((await pending).map(({ text }) => JSON.parse(text).error), ["1", "2"]);
    },

    async "a client may leave, and the answer may break, before the ID has arrived"() {
      model.behave = ({ response }) =>
        response.writeHead(200, { "content-type": "application/json" }).write('{"a":');
      const leaving = proxy.open(INFER, { id: "1", inputs }, {}, AbortSignal.timeout(800));
      const staying = proxy.post(INFER, { id: "2", inputs }).catch(() => null);
      await assert.rejects(leaving);
      await until("the call", () => model.calls.length > 0);
      for (const { response } of model.calls) response.destroy();
      const answer = await staying;
      assert.ok(answer === null || answer.isCut || answer.status === 502);
    },

    async "sequences and shared memory pass through"() {
      const shared = [{ ...TENSOR, parameters: { shared_memory_region: "r" } }];
      const stateful = [
        { parameters: { sequence_id: 7 } },
        { id: "1", parameters: { sequence_id: "a" } },
        { inputs: shared },
        { outputs: shared },
      ];
      for (const binary of [undefined, "ab"]) {
        const ask = async (fields: object) =>
          (await proxy.post(INFER, ...tensors({ inputs, ...fields }, binary))).cache;
        for (const fields of stateful) {
          assert.equal(await ask(fields), "fwd=bypass; detail=stateful");
        }
        assert.match(
          await ask({ parameters: { sequence_id: 0, sequence_end: false } }),
          /^fwd=miss/,
        );
      }
    },

    async "the rows of a bare list are shared"() {
      model.behave = (call) => sendJson(call, call.json.texts.map((text: string) => text.length));
      await proxy.post("/rows", { texts: ["a", "bb"] });
      assert.equal((await proxy.post("/rows", { texts: ["ccc", "a", "bb"] })).text, "[3,1,2]");
      assert.deepEqual(model.calls[1].json.texts, ["ccc", "a"]);
    },
  });
});

Deno.test("recordings leave out gzip's time, and files that cover it still replay", async () => {
  await using runs = await RecordingRuns.start();
  const askAt = (timeS: number) => async (proxy: ProxyClient) =>
    (await proxy.post(INFER, ...gzipped("a", timeS))).text;
  const digestAt = (timeS: number) =>
    createHash("sha256").update(gzipped("a", timeS)[0]).digest("hex");
  const { result } = await runs.run("record", askAt(1));
  assert.equal((await runs.run("replay", askAt(2))).result, result);
  const [path] = runs.pathsWith(digestAt(0));
  Deno.writeTextFileSync(path, Deno.readTextFileSync(path).replace(digestAt(0), digestAt(1)));
  assert.equal((await runs.run("replay", askAt(1))).result, result);
});

Deno.test("recordings keep the answers of decisions and of Piper in sequence", async () => {
  await using runs = await RecordingRuns.start();
  await runs.run("record", async (proxy) => {
    for (const path of ["/v1/decisions", "/synthesize"]) {
      const ask = async () => (await proxy.post(path, { questions: [1] })).text;
      assert.notEqual(await ask(), await ask());
    }
  });
});
