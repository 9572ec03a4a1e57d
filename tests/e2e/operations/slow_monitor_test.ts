// suite: long
// A MONITOR client that stops reading.
import { connect, type RespClient } from "../../support/clients/resp_client.ts";
import { until } from "../../support/polling.ts";
import { infoNumber, untilInfo } from "../../support/servers/server_numbers.ts";
import { startServer } from "../../support/servers/server.ts";

Deno.test("a monitor that does not read is dropped, without affecting the others", async () => {
  await using server = await startServer({ workers: 2 });
  using control = await connect(server.port);
  const watchers: RespClient[] = [];
  for (let i = 0; i < 4; i++) {
    const watcher = await connect(server.port);
    await watcher.command("MONITOR");
    watchers.push(watcher);
  }
  await untilInfo(control, "monitors", 4);
  const value = "x".repeat(15_000);
  const commands = Array.from({ length: 100 }, () => ["ECHO", value]);
  await until(
    "all monitors were dropped",
    async () => {
      await control.pipeline(commands);
      return await infoNumber(control, "monitors");
    },
    (monitors) => monitors === 0,
    60_000,
  );
  await untilInfo(control, "client_output_buffer_limit_disconnections", 4);
  await untilInfo(control, "connected_clients", 1);
  for (const watcher of watchers) watcher.close();
});
