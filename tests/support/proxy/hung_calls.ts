// The cases of model calls that hang or are slow, for one server or for two nodes of a cluster.
// They check the real store and sockets; call_test.ts has all cases on a simulated clock.
// Each case has its own prompt, so that all can wait at the same time.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { ABANDONED_AFTER_MS } from "../../../src/proxy/resources/proxy_limits.ts";
import { until } from "../polling.ts";
import type { MockModel, ModelCall } from "./mock_model.ts";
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

    async "a second request sees the progress of a slow JSON answer"(it) {
      if (it.kind === "stream") return;
      const finish = it.drip(), first = await it.open(a), second = await it.open(b);
      const reader = second.body!.getReader();
      for (let i = 0; i < 3; i++) {
        assert.match(new TextDecoder().decode((await reader.read()).value), /^\s+$/);
      }
      reader.releaseLock();
      assert.deepEqual(await a.command("KEYS", `proxy:${it.prompt}:*`), []);
      finish();
      const [one, two] = await Promise.all(
        [first, second].map(async (each) => JSON.parse((await received(each)).text)),
      );
      assert.deepEqual(two.data ?? two, one.data ?? one);
      assert.equal(it.calls.length, it.kind === "whole" && a !== b ? 2 : 1);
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
