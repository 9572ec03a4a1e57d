// Which subscribers get Sentinel's events after a switch, and when.
import assert from "node:assert/strict";
import { SentinelEvents } from "../../../../src/cluster/routing/sentinel_events.ts";
import type { GroupFacts } from "../../../../src/process/shared_cluster_state.ts";
import type { Session } from "../../../../src/session.ts";
import { SWITCH_EVENT_DELAY_MS } from "../../../../src/limits.ts";

const decoder = new TextDecoder();

/** A worker whose group starts with the primary `a`. */
function createWorker() {
  const cluster = { facts: null as GroupFacts | null }, inboxes = new Map<Session, string[]>();
  const events = new SentinelEvents(
    cluster,
    { port: 1, tlsPort: 2 },
    {
      deliverTo(accepts, channel, data): void {
        for (const [session, inbox] of inboxes) {
          if (accepts(session)) inbox.push(`${decoder.decode(channel)} ${decoder.decode(data)}`);
        }
      },
    },
  );
  function elect(node: string, nowMs: number): void {
    const address = `${node}:1`;
    const members = [
      {
        node,
        address,
        ports: { plain: address },
        inbox: node,
        role: "primary",
        health: "alive",
        sequence: 1,
        epoch: 1,
      },
    ] as const;
    const groups = [{ number: 1, slots: [], members }];
    cluster.facts = {
      name: "main",
      groups,
      members,
      epoch: 1,
      skipped: 0,
      loads: 0,
      problem: null,
    };
    events.poll(nowMs);
  }
  function subscribe(libraryName: string): string[] {
    const inbox: string[] = [];
    inboxes.set({ libraryName, localAddress: "own:1" } as Session, inbox);
    return inbox;
  }
  elect("a", 0);
  return { events, elect, subscribe };
}

const switched = (from: string, to: string) => `+switch-master main-1 ${from} 1 ${to} 1`;
const demoted = (from: string, to: string) => `+slave slave ${from}:1 ${from} 1 @ main-1 ${to} 1`;

Deno.test("+switch-master is delayed only for clients that may be ioredis", () => {
  const { events, elect, subscribe } = createWorker();
  const late = ["ioredis", "ioredis(tag)", "iovalkey", ""].map(subscribe);
  const prompt = ["jedis", "node-redis"].map(subscribe);
  elect("b", 0);
  for (const inbox of prompt) {
    assert.deepEqual(inbox.splice(0), [switched("a", "b"), demoted("a", "b")]);
  }
  events.poll(SWITCH_EVENT_DELAY_MS - 1);
  for (const inbox of late) assert.deepEqual(inbox.splice(0), [demoted("a", "b")]);
  events.poll(SWITCH_EVENT_DELAY_MS);
  for (const inbox of late) assert.deepEqual(inbox.splice(0), [switched("a", "b")]);
  events.poll(2 * SWITCH_EVENT_DELAY_MS);
  assert.deepEqual([...late, ...prompt].flat(), []);
});

Deno.test("delayed events keep their order, and skip clients that subscribed after the switch", () => {
  const { events, elect, subscribe } = createWorker(), before = subscribe("ioredis");
  elect("b", 0);
  const between = subscribe("ioredis");
  elect("a", 1);
  const after = subscribe("ioredis");
  events.poll(1 + SWITCH_EVENT_DELAY_MS);
  assert.deepEqual(before.slice(2), [switched("a", "b"), switched("b", "a")]);
  assert.deepEqual(between, [demoted("b", "a"), switched("b", "a")]);
  assert.deepEqual(after, []);
});
