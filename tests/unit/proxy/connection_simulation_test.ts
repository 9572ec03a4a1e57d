// suite: long
// Random clients, refusals, pauses and unannounced closes, against the laws of upstream connections.
import assert from "node:assert/strict";
import { setImmediate as nextTurn } from "node:timers/promises";
import { Presence } from "../../../src/proxy/messages/presence.ts";
import { OWN_IDLE_MS_MAX } from "../../../src/proxy/resources/proxy_limits.ts";
import { type Peer, RawServer, sized, TestClient } from "../../support/proxy/raw_upstream.ts";
import fc from "../../support/seeded_fast_check.ts";

const RUNS = Number(Deno.env.get("MAYFLY_FUZZ_RUNS") ?? 20);
const rarely = fc.constantFrom(false, false, false, true);
const steps = fc.array(
  fc.record({
    client: fc.nat(2),
    reconnects: rarely,
    pauseMs: fc.constantFrom(0, 0, 0, 60, 300, 1000, 2500),
    isUnrepeatable: fc.boolean(),
    status: fc.constantFrom(200, 200, 200, 204, 401, 500),
    /** Whether the server closes the connection just as the next request arrives on it. */
    dooms: rarely,
  }),
  { minLength: 30, maxLength: 30 },
);

interface Use {
  readonly peer: Peer;
  readonly sender: Presence;
  readonly atMs: number;
  readonly status: number;
  readonly dooms: boolean;
  readonly isUnrepeatable: boolean;
}

Deno.test("connections are as safe as direct ones, and a busy client keeps its own", async () => {
  const property = fc.asyncProperty(steps, async (steps) => {
    using server = await new RawServer().listen();
    using proxy = new TestClient(server.url);
    const senders = [new Presence(), new Presence(), new Presence()];
    const lastUses = new Map<Peer | Presence, Use>();
    let atMs = 0;
    for (const step of steps) {
      const { client, isUnrepeatable, status } = step;
      if (step.reconnects) senders.splice(client, 1, new Presence())[0].leave();
      atMs += step.pauseMs;
      proxy.advance(step.pauseMs);
      await nextTurn();
      const sender = senders[client];
      const call = proxy.send({ sender, isUnrepeatable }, new TextEncoder().encode("$"));
      let { peer } = await server.next("$");
      const former = lastUses.get(peer);
      const own = lastUses.get(sender);
      assert.ok((former?.status ?? 200) < 300, "a refused body reaches another request");
      if (isUnrepeatable && former !== undefined) assert.ok(former === own, "a foreign connection");
      if (own?.isUnrepeatable && own.status < 300 && atMs - own.atMs <= OWN_IDLE_MS_MAX) {
        assert.ok(peer === own.peer, "a needless handshake");
      }
      if (former?.dooms) {
        peer.end();
        if (isUnrepeatable) {
          assert.match(await call.result, /^502/);
          lastUses.delete(sender);
          continue;
        }
        peer = (await server.next("$")).peer;
      }
      await peer.write(`HTTP/1.1 ${status} \r\n${sized("")}`);
      assert.equal(await call.result, "");
      await nextTurn();
      const use = { ...step, peer, sender, atMs };
      lastUses.set(peer, use).set(sender, use);
    }
    assert.ok(server.peers.every(({ input }) => input === ""), "a request was sent twice");
  });
  await fc.assert(property, { numRuns: RUNS, endOnFailure: true });
});
