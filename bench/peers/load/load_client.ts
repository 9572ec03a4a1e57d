// The load generator process. Takes a LoadSpec as its argument and prints its result as JSON.
import { openConnections } from "./load_connection.ts";
import { runClosed } from "./load_closed.ts";
import { runLargeValues } from "./load_large.ts";
import { runPaced } from "./load_paced.ts";
import type { LoadSpec } from "./load_generator.ts";

if (import.meta.main) {
  const spec = JSON.parse(Deno.args[0] ?? "null") as LoadSpec;
  try {
    if (spec.mode === "hold") await hold(spec);
    else {
      const run = spec.mode === "closed"
        ? runClosed
        : spec.mode === "paced"
        ? runPaced
        : runLargeValues;
      console.log(JSON.stringify(await run(spec)));
    }
  } catch (error) {
    console.error(error instanceof Error ? error.message : String(error));
    Deno.exit(1);
  }
  // Pending reads would keep the process alive.
  Deno.exit(0);
}

/**
 * Holds idle connections. Prints `ready` once all are open, and the number of lost connections when
 * standard input closes.
 */
async function hold(spec: LoadSpec): Promise<void> {
  const connections = await openConnections(spec);
  let lost = 0;
  // These connections expect nothing, so any result of a read counts as a lost connection.
  const spare = new Uint8Array(64);
  for (const connection of connections) {
    connection.socket.read(spare).then(() => lost++, () => lost++);
  }
  console.log("ready");
  for await (const _ of Deno.stdin.readable) {
    // Wait for the end of input.
  }
  console.log(lost);
}
