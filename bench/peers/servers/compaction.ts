// Counts a server's snapshots and AOF rewrites into its CPU time.
import { Connection } from "../../../src/cli/client/connection.ts";
import { openTcp } from "../../../src/cli/client/socket.ts";
import { sleep } from "../../../src/runtime/sleep.ts";
import { processCpuUs } from "./process_cpu.ts";

const POLL_MS = 50;
const WAIT_MS_MAX = 600_000;
const COMPACTING = /(?:rewrite|bgsave)_(?:in_progress|scheduled):1/;

/** Waits until no snapshot or AOF rewrite runs. A forked child's CPU time counts only once it ends. */
export async function untilCompacted({ port }: { readonly port: number }): Promise<void> {
  const open = () => openTcp({ hostname: "127.0.0.1", port });
  const endAtMs = performance.now() + WAIT_MS_MAX;
  using connection = new Connection({ name: `port ${port}`, login: null, open });
  await connection.open();
  while (COMPACTING.test(`${await connection.ask(["INFO", "persistence"])}`)) {
    if (performance.now() > endAtMs) throw new Error("the compaction does not end");
    await sleep(POLL_MS);
  }
}

/** Returns the CPU time of a process and its children. With a RESP `port`, it first waits as above. */
export async function compactedCpuUs(pid: number, port?: number): Promise<number> {
  if (port !== undefined) await untilCompacted({ port });
  return processCpuUs(pid);
}
