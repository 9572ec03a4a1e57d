// The cases of model calls that hang or are slow, for one server or for two nodes of a cluster.
// Each case has its own prompt, so that all can wait at the same time.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { ABANDONED_AFTER_MS, ABANDONED_CALLS_MAX } from "../../../src/proxy/proxy_limits.ts";
import { until } from "../polling.ts";
import { EVENT_HEADERS, type MockModel, type ModelCall } from "./mock_model.ts";
import { embeddingAnswer, wholeAnswer } from "./model_answers.ts";
import { CHAT, chat, EMBEDDINGS, type ProxyClient, received } from "./proxy_client.ts";

type Kind = "whole" | "stream" | "embeddings";

const JSON_HEADERS = { "content-type": "application/json" };

/** The requests with one prompt, and the calls that they cause. The test answers those. */
class Case {
  constructor(readonly model: MockModel, readonly kind: Kind, readonly prompt: string) {}

  get calls(): ModelCall[] {
    return this.model.calls.filter(({ json }) => json.model === this.prompt);
  }

  call(index: number): Promise<ModelCall> {
    return until(`call ${index} of ${this.prompt}`, () => this.calls[index]);
  }

  open(proxy: ProxyClient, signal?: AbortSignal): Promise<Response> {
    const { kind, prompt: model } = this;
    return kind === "embeddings"
      ? proxy.open(EMBEDDINGS, { model, input: ["a"] }, {}, signal)
      : proxy.open(CHAT, chat("a", { model, stream: kind === "stream" }), {}, signal);
  }

  ask(proxy: ProxyClient, signal?: AbortSignal) {
    return this.open(proxy, signal).then(received);
  }

  /** Answers all calls with white space. Returns a function that completes their answers. */
  drip(): () => void {
    const sending = setInterval(() => {
      for (const { response } of this.calls) {
        if (!response.headersSent) response.writeHead(200, JSON_HEADERS);
        response.write("\n");
      }
    }, 50);
    return () => {
      clearInterval(sending);
      for (const { response, json } of this.calls) {
        const answer = this.kind === "embeddings"
          ? embeddingAnswer(json)
          : wholeAnswer("chat/completions", "id", ["a"]);
        response.end(JSON.stringify(answer));
      }
    };
  }

  /** Sends a request, and leaves after `first` and a silence that abandons a call. */
  async giveUp(proxy: ProxyClient, first?: () => Promise<unknown>): Promise<void> {
    const leaving = new AbortController(), asked = this.ask(proxy, leaving.signal).catch(() => {});
    await first?.();
    await sleep(ABANDONED_AFTER_MS);
    leaving.abort();
    await asked;
    // The proxy learns of the departure before the retry, as it does after an SDK's backoff.
    await sleep(400);
  }
}

export async function checkHungCalls(model: MockModel, a: ProxyClient, b = a): Promise<void> {
  model.behave = () => {};
  const cases: Record<string, (it: Case) => Promise<void>> = {
    async "a retry starts another call, which also serves a patient client"(it) {
      const patient = it.ask(a), hung = await it.call(0);
      await it.giveUp(b);
      const retry = it.ask(b);
      await model.answer(await it.call(1));
      assert.deepEqual([(await retry).status, (await patient).status], [200, 200]);
      if (it.kind !== "embeddings") assert.equal((await patient).text, (await retry).text);
      await hung.closed;
    },

    async "a call that was only slow serves the retry, and is stored"(it) {
      await it.giveUp(a, () => it.call(0));
      const retry = it.ask(b), second = await it.call(1);
      await model.answer(it.calls[0]);
      assert.equal((await retry).status, 200);
      await second.closed;
      assert.deepEqual([(await it.ask(a)).cache, it.calls.length], ["hit", 2]);
    },

    async "an abandoned call stores nothing after DELPREFIX"(it) {
      await it.giveUp(a, () => it.call(0));
      const patient = it.ask(b);
      await it.call(1);
      await a.command("DELPREFIX", `proxy:${it.prompt}:`);
      for (const call of it.calls) await model.answer(call);
      await patient;
      assert.deepEqual(await a.command("KEYS", `proxy:${it.prompt}:*`), []);
    },

    async "only the oldest abandoned calls continue"(it) {
      for (let i = 0; i <= ABANDONED_CALLS_MAX; i++) await it.giveUp(i % 2 ? a : b, () => it.call(i));
      await it.calls[ABANDONED_CALLS_MAX].closed;
      await model.answer(it.calls[0]);
      await Promise.all(it.calls.map(({ closed }) => closed));
      await until("a hit", () => a.command("KEYS", `proxy:${it.prompt}:*`), (it) => `${it}` !== "");
    },

    async "a stream that hangs after its headers or midway captures no retry"(it) {
      if (it.kind !== "stream") return;
      const patient = it.ask(a), { response } = await it.call(0);
      response.writeHead(200, EVENT_HEADERS).flushHeaders();
      await sleep(2 * ABANDONED_AFTER_MS);
      await it.giveUp(a, async () => {
        (await it.call(1)).response.writeHead(200, EVENT_HEADERS).write(":\n\n");
      });
      const retry = it.ask(a);
      await model.answer(await it.call(2));
      assert.match((await retry).text, /^data: .*\[DONE\]/s);
      assert.equal((await patient).text, (await retry).text);
    },

    async "no request joins a stream that has stalled midway"(it) {
      if (it.kind !== "stream") return;
      const first = it.ask(a), { response } = await it.call(0);
      response.writeHead(200, EVENT_HEADERS).write(":\n\n");
      await sleep(2 * ABANDONED_AFTER_MS);
      const second = it.ask(a);
      await model.answer(await it.call(1));
      response.end();
      assert.deepEqual([(await first).text, (await second).text.slice(0, 5)], [":\n\n", "data:"]);
    },

    async "no request waits for a JSON answer that has stalled midway"(it) {
      if (it.kind === "stream") return;
      const first = it.ask(a), { response } = await it.call(0);
      response.writeHead(200, JSON_HEADERS).write("{");
      await sleep(2 * ABANDONED_AFTER_MS);
      const second = it.ask(b);
      await model.answer(await it.call(1));
      assert.match((await second).cache, /^fwd=miss(; stored)?$/);
      response.destroy();
      await first;
    },

    async "a second request sees the progress of a slow JSON answer"(it) {
      if (it.kind === "stream") return;
      const finish = it.drip(), first = await it.open(a), second = await it.open(b);
      const reader = second.body!.getReader();
      for (let i = 0; i < 3; i++) {
        assert.match(new TextDecoder().decode((await reader.read()).value), /^\s+$/);
      }
      reader.releaseLock();
      finish();
      const [one, two] = await Promise.all(
        [first, second].map(async (each) => JSON.parse((await received(each)).text)),
      );
      assert.deepEqual(two.data ?? two, one.data ?? one);
      assert.equal(it.calls.length, it.kind === "whole" && a !== b ? 2 : 1);
      assert.deepEqual(await a.command("KEYS", `proxy:${it.prompt}:*:progress`), []);
    },

    async "retries join a batch that is sending"(it) {
      if (it.kind !== "embeddings") return;
      const finish = it.drip(), patient = await it.open(a);
      await it.giveUp(b);
      const retry = await it.open(b);
      finish();
      assert.deepEqual((await retry.json()).data, (await patient.json()).data);
      assert.equal(it.calls.length, 1);
    },

    async "a retry joins a stream that is sending"(it) {
      if (it.kind !== "stream") return;
      let sending: ReturnType<typeof setInterval> | undefined;
      await it.giveUp(a, async () => {
        const { response } = await it.call(0);
        response.writeHead(200, EVENT_HEADERS);
        sending = setInterval(() => response.write(":\n\n"), 50);
      });
      const request = chat("a", { model: it.prompt, stream: true });
      const { headers, body } = await a.open(CHAT, request);
      clearInterval(sending);
      it.calls[0].response.end();
      await new Response(body).bytes();
      assert.match(headers.get("cache-status")!, /^mayfly; fwd=miss; collapsed(?:; key=|$)/);
    },
  };
  const kinds: Kind[] = ["whole", "stream", "embeddings"];
  const running = new Set<string>(), failures: Error[] = [];
  Object.entries(cases).forEach(([name, run], i) => {
    for (const kind of kinds) {
      const label = `${kind}: ${name}`;
      running.add(label);
      run(new Case(model, kind, `${kind}-${i}`))
        .catch((cause) => failures.push(new Error(label, { cause })))
        .finally(() => running.delete(label));
    }
  });
  await until("all cases end", () => [...running], ({ length }) => length === 0, 20_000);
  if (failures.length > 0) throw failures[0];
}
