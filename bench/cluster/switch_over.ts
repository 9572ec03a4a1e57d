// How long a planned switch-over pauses a client that writes.
import { sleep } from "../../src/runtime/sleep.ts";
import { connect, plain } from "../../tests/support/clients/resp_client.ts";
import { untilReply, WAIT_MS } from "../../tests/support/servers/node_group.ts";
import { median } from "../peers/report/statistics.ts";

const WRITE_PAUSE_MS = 2;

/** Writes to `from`, and then to `to`. Returns the longest time between two acknowledgments. */
async function longestPauseMs(from: number, to: number): Promise<number> {
  let lastMs = performance.now(), longestMs = 0;
  for (let port = from; performance.now() - lastMs < WAIT_MS; port = to) {
    using client = await connect(port, { timeoutMs: WAIT_MS });
    while (await client.command("SET", "key", "1").then(plain, () => null) === "+OK") {
      longestMs = Math.max(longestMs, performance.now() - lastMs);
      if (port === to) return longestMs;
      lastMs = performance.now();
      await sleep(WRITE_PAUSE_MS);
    }
    await sleep(WRITE_PAUSE_MS);
  }
  throw new Error("the new primary accepts no writes");
}

export async function switchOverUnderWrites(
  [primary, replica]: readonly number[],
  count: number,
): Promise<void> {
  const pausesMs: number[] = [];
  for (; pausesMs.length < count; [primary, replica] = [replica, primary]) {
    await untilReply({ port: replica }, /^slave,.*,connected,/, "ROLE");
    const [pauseMs] = await Promise.all([
      longestPauseMs(primary, replica),
      // An attempt that times out is repeated.
      untilReply({ port: replica }, /to a replica$/, "CLUSTER", "FAILOVER"),
    ]);
    pausesMs.push(pauseMs);
  }
  const [medianMs, longestMs] = [median(pausesMs), Math.max(...pausesMs)].map(Math.round);
  console.log(`${count} switch-overs: median pause ${medianMs} ms, longest ${longestMs} ms`);
}
