// The command counts that CLIENT LIST reports.
import assert from "node:assert/strict";
import { registerClientAnswers } from "../../../../src/commands/connection/client_requests.ts";
import { EngineClient } from "../../../support/engine/engine_client.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";

Deno.test("CLIENT LIST in a transaction does not count an earlier batch again", async () => {
  const { engine } = new EnginePath(), { services } = engine, client = new EngineClient(engine);
  registerClientAnswers(services.bus, services);
  // Repeated, because the commands after a slow batch are all timed alone.
  for (let round = 0; round < 10; round++) {
    await client.send(`${"PING\r\n".repeat(100)}KEYS *\r\n`);
    await client.send("MULTI\r\nCLIENT LIST\r\nEXEC\r\n");
  }
  assert.equal(client.session.commandCount, 10 * 104);
  assert.equal(services.metrics.counter("commands"), 10 * 104);
});
