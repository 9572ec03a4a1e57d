// What lets the tickers of two workers sleep, and that work from one of them wakes both.
import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { TickControl } from "../../../src/engine/tick_control.ts";
import { LIGHT_BATCHES_PER_S_MAX, TICK_MS, TICKS_UNTIL_SLEEP } from "../../../src/limits.ts";
import { Bus } from "../../../src/process/bus.ts";
import { createInboxMemory } from "../../../src/process/inbox.ts";
import { EngineClient, errorOf } from "../../support/engine/engine_client.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { SimulatedTimers } from "../../support/simulated_timers.ts";

const ASLEEP = [true, true];
const AWAKE = [false, false];

/** Two sleeping tickers on one store. The commands run on the first one's worker. */
class Workers implements Disposable {
  readonly path = new EnginePath(null, ["--maxmemory", "4mb", "--maxmemory-policy", "allkeys-lru"]);
  readonly client = new EngineClient(this.path.engine);
  readonly timers = new SimulatedTimers();
  readonly #buses = [createInboxMemory(), createInboxMemory()]
    .map((_, i, inboxes) => new Bus(() => {}, inboxes, i));
  readonly controls = this.#buses.map((bus) => {
    const { store, services, clock } = this.path.engine;
    return new TickControl(store, { ...services, bus }, () => clock.nowMs());
  });

  constructor() {
    this.path.engine.ticks = this.controls[0];
    this.rest();
  }

  rest(): void {
    this.timers.advance(3 * TICKS_UNTIL_SLEEP * TICK_MS);
  }

  async run(line: string): Promise<void> {
    assert.equal(errorOf(await this.client.command(...line.split(" "))), null);
  }

  /** Delivers the messages between the workers, and checks which tickers sleep. */
  async expect(states: boolean[], label?: string): Promise<void> {
    await setImmediate();
    for (const bus of this.#buses) bus.reader.catchUp();
    assert.deepEqual(this.controls.map(({ ticker }) => ticker.isAsleep), states, label);
  }

  [Symbol.dispose](): void {
    for (const { ticker } of this.controls) ticker.stop();
    this.timers[Symbol.dispose]();
  }
}

Deno.test("tickers sleep through ten reads and writes a second, and wake before a key expires", async () => {
  using workers = new Workers();
  const { firedCount } = workers.timers;
  for (let i = 0; i < 150; i++) {
    await workers.run(`SET ${i} value EX 60`);
    await workers.run(`GET ${i}`);
    workers.timers.advance(100);
  }
  assert.equal(workers.timers.firedCount - firedCount, 15);
  workers.path.clock.advance(58_900);
  workers.timers.advance(1000);
  await workers.expect(AWAKE);
});

Deno.test("a command that leaves work wakes the tickers of all workers", async () => {
  const cases = [
    ["SET key value PX 50"],
    ["SET key value", "PEXPIRE key 900"],
    ["HSET key field value", "HPEXPIRE key 50 FIELDS 1 field"],
    ["MULTI", "SET key value PX 50", "EXEC"],
    ["SET key value", "SELECT 1", `MSET ${[...Array(400).keys()].join(" ")}`, "FLUSHDB ASYNC"],
  ];
  for (const lines of cases) {
    using workers = new Workers();
    for (const line of lines) {
      await workers.expect(ASLEEP, line);
      await workers.run(line);
    }
    await workers.expect(AWAKE, lines.at(-1));
  }
});

Deno.test("tickers wake for new settings, many requests and a write to a full cache, then sleep again", async () => {
  using workers = new Workers();
  const { services: { settings }, store } = workers.path.engine;
  const value = crypto.getRandomValues(new Uint8Array(450)).toHex();
  const causes: Record<string, () => unknown> = {
    rules: () => assert.equal(settings.setCacheRules("model:* coalesce=3s"), null),
    decay: () => settings.lfuDecayMinutes++,
    async requests() {
      for (let i = 0; i < LIGHT_BATCHES_PER_S_MAX; i++) await workers.run("PING");
    },
    async "full memory"() {
      for (let round = 0; store.totals().evicted === 0; round++) {
        await workers.client.pipeline(
          Array.from({ length: 500 }, (_, i) => ["SET", `${round}:${i}`, value]),
        );
      }
    },
  };
  for (const [name, cause] of Object.entries(causes)) {
    await cause();
    await workers.run("PING");
    await workers.expect(AWAKE, name);
    workers.rest();
    await workers.run("GET key");
    await workers.expect(ASLEEP, name);
  }
});

Deno.test("a worker whose ticker is awake wakes one that sleeps", async () => {
  using workers = new Workers();
  workers.controls[0].ticker.wake();
  await workers.expect([false, true]);
  await workers.run("SET key value PX 50");
  await workers.expect(AWAKE);
});

Deno.test("a slow batch wakes its own ticker, which reports the lag", async () => {
  using workers = new Workers();
  const [control] = workers.controls;
  await workers.run("PING");
  workers.path.clock.advance(300);
  workers.timers.nowMs += 300;
  control.checkBatch(workers.client.session);
  workers.timers.advance(1);
  assert.equal(control.ticker.lateMs, 301 - TICK_MS);
  await workers.expect([false, true]);
});
