// suite: long
// The native event loop on real sockets: both back ends against one set of expectations.
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { needsLinux } from "../../support/needs.ts";
import { SCENARIOS } from "../../support/simulation/loop_scenarios.ts";

const SCRIPT = fileURLToPath(
  new URL("../../support/simulation/loop_scenarios.ts", import.meta.url),
);

// A loop lasts as long as its thread and wraps the timer functions, so each back end gets a process.
for (const backend of ["uring", "uring before 6.15", "epoll"]) {
  Deno.test(`the ${backend} back end`, needsLinux(backend), async (t) => {
    const { stdout, stderr } = await new Deno.Command(Deno.execPath(), {
      args: ["run", "-A", SCRIPT, backend],
      signal: AbortSignal.timeout(120_000),
    }).output();
    const decoder = new TextDecoder(), lines = decoder.decode(stdout).split("\n");
    const unavailable = lines.find((line) => line.startsWith("unavailable: "));
    for (const name of Object.keys(SCENARIOS)) {
      await t.step({
        name: unavailable === undefined ? name : `${name} (skipped: ${unavailable})`,
        // Containers often forbid io_uring.
        ignore: unavailable !== undefined && backend !== "epoll",
        fn: () => assert.ok(lines.includes(`ok: ${name}`), `${lines}\n${decoder.decode(stderr)}`),
      });
    }
  });
}
