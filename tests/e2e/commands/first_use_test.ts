// The runtime loads some modules on first use, and runs pending microtasks while it does. No other
// client's command may run at that moment, in the middle of a transaction.
import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { until } from "../../support/polling.ts";
import { startServer } from "../../support/servers/server.ts";
import { infoNumber } from "../../support/servers/server_numbers.ts";

Deno.test("a transaction stays atomic while the runtime loads a module", async () => {
  await using server = await startServer({ workers: 1, flags: ["--enable-debug-command", "yes"] });
  using blocked = await connect(server.port);
  using pusher = await connect(server.port);
  using client = await connect(server.port);
  using other = await connect(server.port);
  // Computing the script's name is the first use of `node:crypto`.
  const queued = [["SET", "key", "first"], ["EVAL", "return 1", "0"], ["SET", "key", "second"]];
  await client.pipeline([["FUNCTION", "LIST"], ["MULTI"], ...queued]);
  const woken = blocked.pipeline([["BLPOP", "queue", "0"], ["GET", "key"]]);
  await until("it blocks", () => infoNumber(pusher, "blocked_clients"), (count) => count === 1);

  // The push and EXEC arrive during the sleep, so the woken client is pending when EXEC runs.
  const slept = other.command("DEBUG", "SLEEP", "0.3");
  await pause(50);
  await pusher.send("LPUSH queue job\r\n");
  assert.deepEqual(plain(await client.command("EXEC")), ["+OK", 1, "+OK"]);
  const [job, value] = (await woken).map(plain);
  assert.deepEqual(job, ["queue", "job"]);
  assert.ok(value === null || value === "second", `GET returned ${value}`);
  assert.equal(plain(await slept), "+OK");
});
