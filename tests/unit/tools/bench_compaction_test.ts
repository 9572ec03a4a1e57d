// The benchmarks count the snapshots that a load has caused.
import assert from "node:assert/strict";
import type { RunningServer } from "../../../bench/peers/servers/peers.ts";
import { measured } from "../../../bench/peers/workloads/workload.ts";
import { needsLinux } from "../../support/needs.ts";

Deno.test(
  "measured() waits for the rewrite that its work has started",
  needsLinux("/proc"),
  async () => {
    const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    const states: string[] = [];
    const serving = (async () => {
      for await (using socket of listener) {
        while (await socket.read(new Uint8Array(256)) !== null) {
          await socket.write(new TextEncoder().encode(`+${states.shift()}\r\n`));
        }
      }
    })();
    const server = { pid: Deno.pid, port: listener.addr.port, isPersistent: true } as RunningServer;
    const work = () => states.push("aof_rewrite_scheduled:1", "aof_rewrite_in_progress:1", "done");
    await measured(server, () => Promise.resolve(work()));
    listener.close();
    await serving;
    assert.deepEqual(states, []);
  },
);
