// Runs a client's first scripts on a throwaway engine, so that V8 has compiled their path.
//
// V8 compiles each function at its first call, which takes about 15 ms from EVAL to a stored key. All
// engines of a thread share that code. This one has its own keys, settings, messages and statistics.
import type { Services } from "../commands/services.ts";
import { createSettingsMemory, Settings } from "../config/settings.ts";
import { Bus } from "../process/bus.ts";
import { Messages } from "../pubsub/messages.ts";
import { createMessagesMemory } from "../pubsub/messages_memory.ts";
import { Searches } from "../search/searches.ts";
import type { Sessions } from "../session.ts";
import { createStoreMemory, Store } from "../store/store.ts";
import { createMetricsMemory, Metrics, WorkerMetrics } from "../telemetry/metrics.ts";
import { Engine } from "./engine.ts";
import { createObservers } from "./observers.ts";

type Client = (commands: readonly string[][]) => Promise<Uint8Array>;

const STORE_BYTES = 2 ** 20;
/** Takes and releases a lock, as client libraries do. */
const SCRIPT = `
local taken = redis.call('SET', KEYS[1], ARGV[1], 'NX', 'PX', 5000)
if redis.call('GET', KEYS[1]) == ARGV[1] then redis.call('DEL', KEYS[1]) end
return taken`;

/** Resolves to the script's reply. Rejects if the system refuses the address space. */
export async function rehearseScripts(
  { services, clock, silent }: Engine,
  openClient: (engine: Engine) => Client,
): Promise<Uint8Array> {
  const { config, yieldToClients } = services;
  const settings = new Settings(createSettingsMemory(config));
  const store = new Store(
    createStoreMemory({ maxmemoryBytes: STORE_BYTES, maxValueBytes: STORE_BYTES }),
  );
  const memory = createMetricsMemory(1);
  const own = new WorkerMetrics(memory, 0);
  const metrics = new Metrics(memory);
  const sessions: Sessions = new Map();
  const bus = new Bus(() => {});
  const isolated: Services = {
    ...services,
    ...createObservers(settings, sessions, metrics, own, bus),
    messages: new Messages(createMessagesMemory(), bus, sessions, settings, own),
    searches: new Searches({
      store,
      memory: null,
      nowMs: () => clock.nowMs(),
      pause: yieldToClients,
    }),
    settings,
    metrics,
    sessions,
    bus,
    workerIndex: 0,
    diskReader: undefined,
    relay: null,
    shardGroups: null,
    ring: null,
    cluster: null,
  };
  await yieldToClients();
  const run = openClient(new Engine(store, isolated, clock, own, null, silent));
  await run([["EVALSHA", "0".repeat(40), "0"]]);
  await yieldToClients();
  return await run([["EVAL", SCRIPT, "1", "lock", "token"]]);
}
