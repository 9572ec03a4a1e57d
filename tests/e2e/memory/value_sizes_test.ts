// suite: long, alone
// A full cache whose value sizes keep changing: it rejects no write, has the latest values, and
// stays within its memory.
import assert from "node:assert/strict";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { needsLinux } from "../../support/needs.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";
import { anySize, checkSizedValue, sizedValue } from "../../support/data/sized_values.ts";
import { randomFrom } from "../../support/store/store_access.ts";
import { SEED } from "../../support/seed.ts";
import { anonymousPeakMib, resetPeak, statusMib } from "../../support/servers/process_memory.ts";
import { EVICT_ANY_KEY } from "../../support/eviction_flags.ts";

const MIB = 2 ** 20, MAXMEMORY_MIB = 128;
/** With and without the log, what each phase stores; 0: values of any size. */
const PHASES = { on: [1_000, 8_000_000, 17_000, 0], off: [8_000_000, 0] };
const BATCH_BYTES = MIB;
/** The limit on the peak of anonymous memory above the empty server's, in units of `maxmemory`. */
const TIMES_MAX = 1.3;
/** The optimizing compilers' 10 to 20 MiB depend on scheduling, and not on the values. */
const WITHOUT_OPTIMIZER = { DENO_V8_FLAGS: "--no-turbofan,--no-maglev" };

for (const log of ["on", "off"] as const) {
  Deno.test({
    name:
      `a full cache accepts changing value sizes and stays within its memory, with the WAL ${log}`,
    ...needsLinux("/proc"),
    fn: () => changeSizes(log),
  });
}

async function changeSizes(log: keyof typeof PHASES): Promise<void> {
  const label = `MAYFLY_TEST_SEED=${SEED}`, random = randomFrom(SEED);
  const part = () => random.below(2 ** 30) / 2 ** 30;
  using data = new DataDirectory();
  const flags = [
    ...EVICT_ANY_KEY,
    "--maxmemory",
    `${MAXMEMORY_MIB}mb`,
    ...data.flags("interval"),
    "--persistence",
    log,
  ];
  await using server = await startServer({ workers: 1, flags, env: WITHOUT_OPTIMIZER });
  using client = await connect(server.port, { timeoutMs: 60_000 });
  // The snapshot thread belongs to the baseline.
  if (log === "on") await client.command("SAVE");
  const emptyMib = statusMib(server, "RssAnon");
  resetPeak(server);
  let number = 0;
  for (const [phase, sizeBytes] of PHASES[log].entries()) {
    const stored: { command: string[]; bytes: number }[] = [];
    for (let bytes = 0; bytes < MAXMEMORY_MIB * MIB;) {
      const batch: (string | Uint8Array)[][] = [];
      for (let batchBytes = 0; batchBytes < BATCH_BYTES; number++) {
        const value = sizedValue(sizeBytes || anySize(part), number);
        // Every other one is a field.
        const key = number % 2 === 0 ? [`v:${number}`] : [`h:${number}`, "f"];
        batch.push([number % 2 === 0 ? "SET" : "HSET", ...key, value]);
        stored.push({
          command: [number % 2 === 0 ? "GET" : "HGET", ...key],
          bytes: value.length,
        });
        batchBytes += value.length + 100;
      }
      for (const reply of await client.pipeline(batch)) {
        assert.match(String(plain(reply)), /^(?:\+OK|1)$/, `${label}, phase ${phase}`);
      }
      bytes += batch.reduce((sum, words) => sum + words.at(-1)!.length, 0);
    }
    const times = (anonymousPeakMib(server) - emptyMib) / MAXMEMORY_MIB;
    const peak = `${label}, phase ${phase}: a peak of ${times.toFixed(2)} times maxmemory`;
    console.log(peak);
    assert.ok(times < TIMES_MAX, peak);
    // Those of the last third of `maxmemory`: by their bytes they fit, and all others are older. Of six large ones eviction
    // may take one or two.
    let askedBytes = 0, foundBytes = 0;
    while (askedBytes < MAXMEMORY_MIB * MIB / 3) {
      const asked: typeof stored = [];
      for (let batchBytes = 0; batchBytes < BATCH_BYTES && stored.length > 0;) {
        asked.push(stored.pop()!);
        batchBytes += asked.at(-1)!.bytes + 100;
      }
      const replies = await client.pipeline(asked.map(({ command }) => command));
      for (const [i, reply] of replies.entries()) {
        askedBytes += asked[i].bytes;
        if (!(reply instanceof Uint8Array)) continue;
        checkSizedValue(reply, `${label}, ${asked[i].command}`);
        foundBytes += asked[i].bytes;
      }
    }
    const found = foundBytes / askedBytes;
    assert.ok(found > 0.6, `${label}, phase ${phase}: ${(found * 100).toFixed(1)} % are there`);
  }
}
