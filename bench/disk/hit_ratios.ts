// The hit ratio and the wear of the disk cache at its defaults, beside an exact LRU cache as large as
// memory and file together. Keys follow Zipf 0.9, a miss stores the value, and the second half counts.
import { connect } from "../../tests/support/clients/resp_client.ts";
import { zipfTrace } from "../../tests/support/data/traces.ts";
import { mayfly, MIB, type Server, start } from "./servers.ts";

const MEMORY_MIB = 32, FILE_MIB = 192, BATCH = 50;

interface Load {
  readonly name: string;
  /** The size of all values, as a multiple of memory and file together. */
  readonly dataFactor: number;
  readonly ttlMs?: number;
  readonly overwrites?: boolean;
}

const LOADS: readonly Load[] = [
  { name: "twice the cache", dataFactor: 2 },
  { name: "with TTLs of 5 s", dataFactor: 2, ttlMs: 5000 },
  { name: "half overwrites", dataFactor: 2, overwrites: true },
  { name: "data that fits", dataFactor: 0.6 },
];

/** `turnovers` is the number of accesses per value that fits. */
export async function compareHitRatios(
  newDirectory: () => string,
  turnovers: number,
): Promise<void> {
  console.log(`hits with ${MEMORY_MIB} MiB of memory and a file of ${FILE_MIB} MiB`);
  const contender = mayfly(`--workers 1 --maxmemory ${MEMORY_MIB}mb --disk-cache ${FILE_MIB}mb`);
  for (const load of LOADS) {
    for (const valueBytes of [1536, 3072, 16_384]) {
      const directory = newDirectory();
      await using stack = new AsyncDisposableStack();
      stack.defer(() => Deno.remove(directory, { recursive: true }));
      const server = stack.use(await start(contender, directory));
      console.log(
        `  ${load.name}, ${valueBytes} bytes: ${await measure(
          server,
          load,
          valueBytes,
          turnovers,
        )}`,
      );
    }
  }
}

async function measure(
  server: Server,
  { dataFactor, ttlMs, overwrites }: Load,
  valueBytes: number,
  turnovers: number,
): Promise<string> {
  using client = await connect(server.port, { timeoutMs: 60_000 });
  const room = Math.floor((MEMORY_MIB + FILE_MIB) * MIB / valueBytes);
  const trace = zipfTrace(0.9, {
    keys: Math.floor(room * dataFactor),
    length: Math.floor(room * turnovers),
    seed: valueBytes,
  });
  const value = crypto.getRandomValues(new Uint8Array(valueBytes)),
    ttl = ttlMs === undefined ? [] : ["PX", `${ttlMs}`];
  /** The expiry time of each key, the least recently used first. */
  const lru = new Map<string, number>(), oldest = lru.keys();
  let reads = 0, hits = 0, lruHits = 0, stored = 0;
  for (let at = 0; at < trace.length; at += BATCH) {
    const keys = Array.from(trace.subarray(at, at + BATCH), String), nowMs = Date.now();
    const isRead = !overwrites || at / BATCH % 2 === 0,
      isInLru = (key: string) => isRead && (lru.get(key) ?? 0) > nowMs;
    const found = isRead ? await client.command("MGET", ...keys) as unknown[] : [],
      missing = keys.filter((_, i) => found[i] == null);
    stored +=
      (await client.pipeline([...new Set(missing)].map((key) => ["SET", key, value, ...ttl])))
        .length;
    if (isRead && at >= trace.length / 2) {
      reads += keys.length;
      hits += keys.length - missing.length;
      lruHits += keys.filter(isInLru).length;
    }
    for (const key of keys) {
      const expiresAtMs = isInLru(key) ? lru.get(key)! : nowMs + (ttlMs ?? Infinity);
      lru.delete(key);
      lru.set(key, expiresAtMs);
      if (lru.size > room) lru.delete(oldest.next().value!);
    }
  }
  const writtenBytes = Number(
    /^write_bytes: (\d+)/m.exec(Deno.readTextFileSync(`/proc/${server.pid}/io`))![1],
  );
  const percent = (count: number) => `${(100 * count / reads).toFixed(1)} %`;
  return `${percent(hits)}, exact LRU ${percent(lruHits)}, ` +
    `${(writtenBytes / stored / valueBytes).toFixed(2)} bytes written per byte stored`;
}
