// When a request to another node stops waiting for its reply.
import assert from "node:assert/strict";
import {
  NodeRequests,
  type RequestOptions,
} from "../../../../src/cluster/routing/node_requests.ts";
import { MANDATE_MS } from "../../../../src/limits.ts";
import { NODE_TOPIC, type NodeInboxes } from "../../../../src/process/node_inboxes.ts";
import type { MessageListener } from "../../../../src/process/inbox_reader.ts";

const COMMAND = { group: 2, level: 0, database: 0, args: [Uint8Array.of(65)] };

/** A worker's requests, whose messages go nowhere and whose timer runs only in `pass()`. */
class Requester {
  readonly sent: Uint8Array[] = [];
  interval: { tick: () => void; ms: number } | null = null;
  readonly #listeners = new Map<number, MessageListener>();
  readonly #timers = { setInterval, clearInterval };
  readonly #requests = new NodeRequests({
    reader: { listen: this.#listeners.set.bind(this.#listeners) },
    send: (_to: number, _topic: number, bytes: Uint8Array) => this.sent.push(bytes),
  } as unknown as NodeInboxes, 0);

  constructor() {
    Object.assign(globalThis, {
      setInterval: (tick: () => void, ms: number) => {
        assert.equal(this.interval, null, "a second timer");
        this.interval = { tick, ms };
        return 1;
      },
      clearInterval: () => {
        this.interval = null;
      },
    });
  }

  /** Returns a function that tells whether the request has ended. */
  ask(options: RequestOptions): () => Promise<boolean> {
    const ended = this.#requests.ask(COMMAND, options).then(() => true);
    return async () => await Promise.race([ended, await false]);
  }

  pass(ms: number): void {
    for (let left = ms; left > 0 && this.interval !== null;) {
      left -= this.interval.ms;
      this.interval.tick();
    }
  }

  receive(topic: number, bytes: Uint8Array): void {
    this.#listeners.get(topic)!(bytes.slice(), 0, bytes.length, 0);
  }

  [Symbol.dispose](): void {
    Object.assign(globalThis, this.#timers);
  }
}

Deno.test("each request waits for its own timeout, and the timer stops after the last", async () => {
  using worker = new Requester();
  const first = worker.ask({ timeoutMs: 2000 });
  worker.pass(1000);
  const second = worker.ask({ timeoutMs: 2000 });
  worker.pass(1000);
  assert.equal(await first(), false);
  worker.pass(100);
  assert.deepEqual([await first(), await second()], [true, false]);
  worker.pass(1000);
  assert.deepEqual([await second(), worker.interval], [true, null]);
  const later = worker.ask({ timeoutMs: 100 });
  worker.pass(200);
  assert.equal(await later(), true);
});

Deno.test("a request to a replaced primary ends after the mandate, and not before", async () => {
  using worker = new Requester();
  const replaced = worker.ask({ timeoutMs: 60_000, isReplaced: () => true });
  const slow = worker.ask({ timeoutMs: 60_000, isReplaced: () => false });
  worker.pass(MANDATE_MS);
  assert.equal(await replaced(), false);
  worker.pass(100);
  assert.deepEqual([await replaced(), await slow()], [true, false]);
});

Deno.test("after a reconnect a write waits one more second, unless it is still running", async () => {
  using worker = new Requester();
  const lost = worker.ask({ timeoutMs: 10_000, kind: "write" });
  const running = worker.ask({ timeoutMs: 10_000, kind: "write" });
  worker.pass(3000);
  worker.receive(NODE_TOPIC.reconnected, new Uint8Array(4));
  worker.receive(NODE_TOPIC.stillRunning, worker.sent.at(-1)!);
  worker.pass(1000);
  assert.equal(await lost(), false);
  worker.pass(100);
  assert.deepEqual([await lost(), await running()], [true, false]);
});
