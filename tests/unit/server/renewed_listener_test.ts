// Replacing TLS listeners, and clients that disconnect before they are accepted.
import assert from "node:assert/strict";
import { type Acceptor, RenewedListener } from "../../../src/server/tls/renewed_listener.ts";

/** Gives what it is told to, a text as an error; counts how often it was asked. */
class Given implements Acceptor {
  asked = 0;
  isClosed = false;
  #waiting: PromiseWithResolvers<Deno.Conn> | null = null;

  constructor(readonly results: (string | Deno.Conn)[]) {}

  accept(): Promise<Deno.Conn> {
    this.asked++;
    const next = this.results.shift();
    if (typeof next === "string") return Promise.reject(new Error(next));
    if (next !== undefined) return Promise.resolve(next);
    this.#waiting = Promise.withResolvers();
    return this.#waiting.promise;
  }

  /** A client comes. */
  give(conn: Deno.Conn): void {
    this.#waiting!.resolve(conn);
  }

  close(): void {
    this.isClosed = true;
    this.#waiting?.reject(new Error("closed"));
  }
}

const connOf = (name: string) => ({ name }) as unknown as Deno.Conn;

Deno.test("RenewedListener continues at once after failed accepts, but only on demand", async () => {
  const left = 200, client = connOf("stays");
  const given = new Given([...Array<string>(left).fill("left"), client]);
  const listener = new RenewedListener(given), beganMs = performance.now();
  for (let i = 0; i < left; i++) {
    await assert.rejects(listener.accept(), /left/);
    await Promise.resolve();
    assert.ok(given.asked <= i + 2, `asked ${given.asked} times for ${i + 1}`);
  }
  assert.equal(await listener.accept(), client);
  // A pause for each of them would take 10 s.
  assert.ok(performance.now() - beganMs < 5000);
  listener.close();
  await assert.rejects(listener.accept(), /closed/);
});

Deno.test("RenewedListener accepts on the new listener while the old one closes", async () => {
  const old = new Given([connOf("a")]), next = new Given([connOf("b"), connOf("c")]);
  const listener = new RenewedListener(old);
  assert.deepEqual(await listener.accept(), { name: "a" });
  listener.renew(next);
  assert.deepEqual(await listener.accept(), { name: "b" });
  assert.deepEqual(await listener.accept(), { name: "c" });
  const last = listener.accept();
  await new Promise((resolve) => setTimeout(resolve, 100));
  listener.close();
  await assert.rejects(last, /closed/);
});

Deno.test("RenewedListener closes the old listener once its backlog is empty", async () => {
  const old = new Given([]), listener = new RenewedListener(old);
  listener.renew(new Given([]));
  old.results.push(connOf("b"), connOf("c"));
  old.give(connOf("a"));
  for (const name of ["a", "b", "c"]) {
    assert.ok(!old.isClosed);
    assert.deepEqual(await listener.accept(), { name });
  }
  await new Promise((resolve) => setTimeout(resolve, 0));
  assert.ok(old.isClosed);
  listener.close();
});
