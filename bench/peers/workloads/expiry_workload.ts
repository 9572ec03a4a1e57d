// Expiry workloads: read latency while a million keys expire at once, and the memory cost of a TTL.
import { Connection } from "../../../src/cli/client/connection.ts";
import { openTcp } from "../../../src/cli/client/socket.ts";
import { type KeyRange, loadKeys } from "../load/key_loader.ts";
import {
  generateLoad,
  LOAD_DEFAULTS,
  type LoadSpec,
  wrongReplies,
} from "../load/load_generator.ts";
import type { Peer, RunningServer } from "../servers/peers.ts";
import { KEY_BYTES } from "../load/requests.ts";
import { type Bench, measured, quietRssBytes, withServer, type WorkloadGroup } from "./workload.ts";

const VALUE_BYTES = 64;
/** The keys expire after this multiple of the expected load time, plus a fixed margin. */
const LOAD_SLACK_FACTOR = 3;
const LOAD_SLACK_MS = 2000;
/**
 * Recording starts this long before the keys expire. The baseline is an equally long earlier
 * period.
 */
const LEAD_MS = 100;
const EXPIRY_MS_MAX = 60_000;
const POLL_MS = 20;
const DAY_MS = 86_400_000;

export const EXPIRY_GROUP: WorkloadGroup = {
  name: "expiry",
  summary: "GETs beside a million keys that expire at one moment; memory per key with a TTL",
  run: async (bench) => {
    for (let run = 1; run <= bench.sizes.runs; run++) {
      for (const peer of bench.peers) {
        // memcached has only second resolution, and no exact count of the remaining keys.
        if (peer.protocol !== "resp") continue;
        await measureStorms(bench, peer, run);
        await measureMemory(bench, peer, run, "expiry memory without TTL", 0);
        await measureMemory(bench, peer, run, "expiry memory with TTL", DAY_MS);
      }
    }
  },
};

/**
 * Measures two mass expiries ("storms") on one server. During the first, JIT compilation competes
 * with the clients.
 */
async function measureStorms(bench: Bench, peer: Peer, run: number): Promise<void> {
  const { sizes } = bench;
  await withServer(bench, peer, "expiry storm", { workers: 1 }, async (server) => {
    const spec: LoadSpec = {
      ...LOAD_DEFAULTS,
      mode: "closed",
      port: server.port,
      protocol: peer.protocol,
      connections: sizes.clients,
      keyCount: sizes.keys,
      warmSeconds: sizes.warmSeconds,
      seconds: sizes.seconds,
    };
    const beganMs = performance.now();
    await loadKeys(spec, persistentKeysOf(bench));
    const msPerKey = (performance.now() - beganMs) / sizes.keys;
    const saturated = await generateLoad(spec);
    const half: LoadSpec = {
      ...spec,
      mode: "paced",
      ratePerS: Math.max(1, Math.round(saturated.operations / saturated.seconds / 2)),
    };
    for (const workload of ["expiry storm", "expiry storm again"]) {
      await measureStorm(bench, { run, server, workload, half, msPerKey });
    }
  });
}

interface Storm {
  readonly run: number;
  readonly server: RunningServer;
  readonly workload: string;
  /** The concurrent read load, at half the saturation rate. */
  readonly half: LoadSpec;
  readonly msPerKey: number;
}

async function measureStorm(bench: Bench, storm: Storm): Promise<void> {
  const { sizes } = bench, { run, server, workload, half } = storm;
  // The baseline comes from the same generator run, with the keys already loaded. This keeps their
  // CPU cache footprint and the generator's warm-up out of the comparison.
  const aheadMs = sizes.seconds * 1000 + LEAD_MS;
  const atMs = Date.now() + sizes.manyKeys * storm.msPerKey * LOAD_SLACK_FACTOR + LOAD_SLACK_MS +
    aheadMs;
  await loadKeys(half, {
    ...persistentKeysOf(bench),
    first: sizes.keys,
    count: sizes.manyKeys,
    expiresAtMs: Math.round(atMs),
  });
  const leftMs = atMs - Date.now();
  if (leftMs < aheadMs) {
    throw new Error(`loading took ${Math.round(aheadMs - leftMs)} ms longer than foreseen`);
  }
  const [[beside, expiryMs], used] = await measured(server, () =>
    Promise.all([
      generateLoad({ ...half, warmSeconds: (leftMs - LEAD_MS) / 1000 }),
      waitUntilExpired(server, sizes.keys, atMs),
    ]));
  const wrong = wrongReplies(beside, 1, 0);
  if (wrong !== null) throw new Error(wrong);
  bench.record({
    run,
    group: "expiry",
    workload,
    server: server.peer.name,
    driver: "generator",
    figures: {
      throughputPerS: beside.operations / beside.seconds,
      latencyUsP50: beside.latencyUsP50,
      latencyUsP99: beside.latencyUsP99,
      p99RatioToAlone: beside.latencyUsP99 / beside.latencyUsP99Warm,
      p99UsAboveAlone: beside.latencyUsP99 - beside.latencyUsP99Warm,
      expiredWithinMs: expiryMs,
      // Includes requests that were not sent because too many were unanswered.
      errors: beside.errors + beside.stalled,
      unsentLate: beside.late,
      stealPercent: used.stealPercent,
    },
  });
}

function persistentKeysOf({ sizes }: Bench): KeyRange {
  return { first: 0, count: sizes.keys, keyBytes: KEY_BYTES, valueBytes: VALUE_BYTES };
}

/**
 * Returns the ms from `atMs` until only `keys` keys remain. It also polls before `atMs`, so that
 * the baseline includes the polling load.
 */
async function waitUntilExpired(
  server: RunningServer,
  keys: number,
  atMs: number,
): Promise<number> {
  const open = () => openTcp({ hostname: "127.0.0.1", port: server.port });
  using connection = new Connection({ name: `port ${server.port}`, login: null, open });
  await connection.open();
  while (await connection.ask(["DBSIZE"]) as number > keys || Date.now() < atMs) {
    if (Date.now() - atMs > EXPIRY_MS_MAX) throw new Error("expired keys stay for a minute");
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
  return Date.now() - atMs;
}

async function measureMemory(
  bench: Bench,
  peer: Peer,
  run: number,
  workload: string,
  ttlMs: number,
): Promise<void> {
  const { manyKeys } = bench.sizes;
  await withServer(bench, peer, workload, { workers: 1 }, async (server) => {
    const empty = await quietRssBytes(server, bench.sizes);
    await loadKeys(
      { port: server.port, protocol: peer.protocol },
      {
        first: 0,
        count: manyKeys,
        keyBytes: KEY_BYTES,
        valueBytes: VALUE_BYTES,
        ...ttlMs === 0 ? {} : { expiresAtMs: Date.now() + ttlMs },
      },
    );
    const bytesPerKey = (await quietRssBytes(server, bench.sizes) - empty) / manyKeys;
    bench.record({
      run,
      group: "expiry",
      workload,
      server: peer.name,
      driver: "generator",
      figures: { bytesPerKey },
    });
  });
}
