// Measures how much faster the parts of a large value are logged with several conditional appends
// in flight. It uses the replication log directly, so the gain is an upper bound for a node.
import { randomBytes } from "node:crypto";
import { RECORD_BYTES_MAX } from "../../src/limits.ts";
import { ShapedLink } from "../../tests/support/faults/shaped_link.ts";
import { openStreams } from "../../tests/support/servers/nats_servers.ts";

/** The numbers of appends in flight. Above four, a lost batch would make replicas reload. */
const IN_FLIGHT = [1, 4];
const DELAY_MS = 1;

export async function compareChainedAppends(
  natsPort: number,
  parts: number,
  runs: number,
): Promise<void> {
  using link = new ShapedLink(natsPort);
  link.delayMs = DELAY_MS;
  await using streams = await openStreams(`nats://127.0.0.1:${link.port}`, "chained");
  const part = randomBytes(RECORD_BYTES_MAX), rates = IN_FLIGHT.map((): number[] => []);
  for (let run = 0; run < runs; run++) {
    for (const [i, countMax] of IN_FLIGHT.entries()) {
      const { last } = (await streams.log.inspect(0))!, startMs = performance.now();
      const appends: Promise<number>[] = [];
      for (let sent = 0; sent < parts; sent++) {
        await appends[sent - countMax];
        appends.push(streams.log.append(last + sent, part));
      }
      const stored = (await Promise.all(appends)).filter((sequence) => sequence > 0).length;
      if (stored < parts) {
        console.log(`${parts - stored} appends failed with ${countMax} in flight`);
      }
      rates[i].push(stored * part.length / 1000 / (performance.now() - startMs));
      await streams.log.trim(last + stored);
    }
  }
  for (const [i, each] of rates.entries()) {
    const median = each.toSorted((a, b) => a - b)[runs >> 1].toFixed(0), all = each.map(Math.round);
    console.log(
      `appends of 512 KiB, ${DELAY_MS} ms of delay, ${IN_FLIGHT[i]} in flight: ${median} MB/s (${
        all.join(", ")
      })`,
    );
  }
}
