// The input budget under seeded mixes of fast, slow and silent clients, in simulated time.
import assert from "node:assert/strict";
import { InputBudget, SHORT_REQUEST_BYTES_MAX } from "../../../src/server/input_budget.ts";
import { seededRandom } from "../../support/data/synthetic_vectors.ts";
import { SEED } from "../../support/seed.ts";
import { SimulatedTimers } from "../../support/simulated_timers.ts";

const MIB = 2 ** 20;
const LIMITS = { requestBudgetBytes: 16 * MIB, shortRequestsBytesMax: 4 * MIB };
const STEP_MS = 20;
const RUN_COUNT = 25;
/** The bytes that a client sends in a step: 20 MB/s, or 1 MB/s. */
const FAST = 400_000;
const SLOW = 20_000;

interface Client {
  readonly startsAtMs: number;
  readonly totalBytes: number;
  readonly stepBytes: number;
  readonly isTransaction: boolean;
  /** The client sends nothing more once it holds this much. */
  readonly silentFromBytes: number;
  heldBytes: number;
  wantedBytes: number;
  waitedMs: number;
}

type Kind = "short" | "fast" | "slow" | "silent";

function createClient(kind: Kind, random: () => number): Client {
  const totalBytes = Math.round(
    kind === "short" ? MIB * (0.1 + 0.9 * random()) : MIB * (4 + 6 * random()),
  );
  return {
    startsAtMs: random() * (kind === "short" ? 8000 : 2000),
    totalBytes,
    stepBytes: kind === "slow" ? SLOW : FAST,
    isTransaction: kind !== "short" && random() < 0.7,
    silentFromBytes: kind === "silent" ? totalBytes * random() * 0.9 : Infinity,
    heldBytes: 0,
    wantedBytes: 0,
    waitedMs: 0,
  };
}

function createClients(random: () => number, countsMax: Partial<Record<Kind, number>>): Client[] {
  return Object.entries(countsMax).flatMap(([kind, countMax]) =>
    Array.from({ length: Math.ceil(countMax * random()) }, () => createClient(kind as Kind, random))
  );
}

/** Runs until every live client has ended. Calls `check` with the remaining clients after each step. */
function simulate(clients: Client[], check: (remaining: Client[], nowMs: number) => void): void {
  using timers = new SimulatedTimers();
  const budget = new InputBudget(() => LIMITS);
  const remaining = new Set(clients);
  const advance = (client: Client): void => {
    if (budget.isWaiting(client)) {
      client.waitedMs += STEP_MS;
      return;
    }
    client.heldBytes = client.wantedBytes;
    if (client.heldBytes === client.totalBytes) {
      remaining.delete(client);
      return budget.release(client);
    }
    if (client.heldBytes >= client.silentFromBytes) return;
    const bytes = Math.min(client.totalBytes, client.heldBytes + client.stepBytes);
    client.wantedBytes = bytes;
    void budget.hold(client, bytes, !client.isTransaction && bytes <= SHORT_REQUEST_BYTES_MAX);
  };
  while (remaining.values().some(({ silentFromBytes }) => silentFromBytes === Infinity)) {
    timers.advance(STEP_MS);
    assert.ok(timers.nowMs < 60_000, "a live client never ends");
    for (const client of remaining) if (client.startsAtMs <= timers.nowMs) advance(client);
    check([...remaining], timers.nowMs);
  }
}

function heldBytes(clients: Client[]): number {
  return clients.reduce((sum, client) => sum + client.heldBytes, 0);
}

function forEachSeed(run: (random: () => number) => void): void {
  for (let seed = SEED; seed < SEED + RUN_COUNT; seed++) {
    try {
      run(seededRandom(seed));
    } catch (cause) {
      throw new Error(`Failed with the seed ${seed}`, { cause });
    }
  }
}

const POOLS_BYTES = LIMITS.requestBudgetBytes + LIMITS.shortRequestsBytesMax;

Deno.test("fast clients take the budget, the share and one more request, however many they are", () => {
  forEachSeed((random) =>
    simulate(createClients(random, { short: 300, fast: 60 }), (remaining) => {
      assert.ok(heldBytes(remaining) <= POOLS_BYTES + 10 * MIB, `${heldBytes(remaining)} bytes`);
    })
  );
});

Deno.test("slow and silent clients stop nobody, and the excess at most doubles each second", () => {
  forEachSeed((random) => {
    const clients = createClients(random, { short: 100, fast: 20, slow: 12, silent: 12 });
    const lingering = clients.filter((each) =>
      each.stepBytes === SLOW || each.silentFromBytes < Infinity
    );
    simulate(clients, (remaining, nowMs) => {
      // A client that lingers beyond the budget lets at most one more through than went before it.
      const excessCount = Math.min(2 ** (1 + nowMs / 1000), 2 * lingering.length + 2);
      assert.ok(heldBytes(remaining) <= POOLS_BYTES + excessCount * 10 * MIB);
    });
  });
});

Deno.test("short requests that arrive in pieces do not wait for slow or silent transactions", () => {
  forEachSeed((random) => {
    const loaders = createClients(random, { slow: 16, silent: 8 })
      .map((client) => ({ ...client, isTransaction: true }));
    const short = createClients(random, { short: 100 });
    const burst = createClients(random, { short: 30 }).map((each) => ({
      ...each,
      startsAtMs: 4000,
    }));
    simulate([...loaders, ...short, ...burst], () => {});
    const waitedMs = Math.max(...[...short, ...burst].map((client) => client.waitedMs));
    // They wait only for each other, and the budget's timer would take a second.
    assert.ok(waitedMs < 1000, `${waitedMs} ms`);
  });
});
