// Switching the admission filter on and off, on a real server with two workers.
import assert from "node:assert/strict";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";
import { infoNumber } from "../../support/servers/server_numbers.ts";
import { each, MIB, present, VALUE } from "./admission_setup.ts";

Deno.test("CONFIG SET admission turns the filter on and off in a full cache", async () => {
  await using server = await startServer({ workers: 2, flags: ["--maxmemory", String(16 * MIB)] });
  using client = await connect(server.port, { timeoutMs: 30_000 });
  const config = async (...words: string[]) => plain(await client.command("CONFIG", ...words));
  assert.deepEqual(await config("GET", "admission"), ["admission", "none"]);
  assert.match(
    String(await config("SET", "admission", "best")),
    /^-ERR CONFIG SET failed.*tinylfu/,
  );
  await each(client, 20_000, (i) => ["SET", `first:${i}`, VALUE]);
  assert.equal(await infoNumber(client, "admission_rejected_keys"), 0);
  assert.equal(await infoNumber(client, "admission_bytes"), 0);
  for (let round = 0, before = 0; round < 3; round++) {
    assert.equal(await config("SET", "admission", "tinylfu"), "+OK");
    await each(client, 20_000, (i) => ["SET", `on:${round}:${i}`, VALUE]);
    const rejected = await infoNumber(client, "admission_rejected_keys");
    // What is there when it begins was never counted, and goes first; what comes then is not better than another.
    assert.ok(rejected > before + 1000, `${rejected} in round ${round}, ${before} before`);
    before = rejected;
    assert.equal(await config("SET", "admission", "none"), "+OK");
    // The other worker may be in an eviction step that began earlier. It answers this after that step.
    await client.command("CLIENT", "LIST");
    const ended = await infoNumber(client, "admission_rejected_keys");
    await each(client, 20_000, (i) => ["SET", `off:${round}:${i}`, VALUE]);
    assert.equal(await infoNumber(client, "admission_rejected_keys"), ended);
    assert.ok(await present(client, `off:${round}`, 20_000) > 8000, "the newest are not kept");
  }
});
