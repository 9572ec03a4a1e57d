// suite: long
// A real node whose link to NATS stalls under bulk data: other commands are answered meanwhile.
import assert from "node:assert/strict";
import { sleep } from "../../../src/runtime/sleep.ts";
import { MANDATE_MS } from "../../../src/limits.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { ShapedLink } from "../../support/faults/shaped_link.ts";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { ask, fill, NodeGroup, WAIT_MS } from "../../support/servers/node_group.ts";

const LARGE = "large value ".repeat(200_000);

Deno.test("bulk data on a stalled link", {
  ...needs("nats-server"),
  sanitizeOps: false,
  sanitizeResources: false,
}, async (test) => {
  await using group = await NodeGroup.start();
  using link = new ShapedLink(Number(new URL(group.urls).port));
  group.urls = `nats://127.0.0.1:${link.port}`;
  const node = await group.add();
  await group.primary();
  assert.equal(await fill(node, "key", 30, 100_000), "+OK");

  for (const [phase, verb] of [["upload", "PUB"], ["read-back", "MSG"]]) {
    await test.step(`a write commits while the ${phase} of a snapshot is held`, async () => {
      link.holdAt(`${verb} mayfly.main.1.snapshot.piece`);
      const saving = ask(node, "SAVE");
      await until("the transfer is held", () => link.isHolding);
      assert.equal(await ask(node, "SET", "small", phase), "+OK");
      link.release();
      assert.equal(await saving, "+OK");
      await until("the transfer's connection is closed", () => link.connectionCount === 1);
    });
  }

  await test.step("a read of another key is answered while a large SET is held", async () => {
    // Reads need the mandate, which may end first on a busy machine.
    await until("a read has overtaken the SET", async () => {
      using reader = await connect(node.port, { timeoutMs: WAIT_MS });
      await ask(node, "DEL", "large");
      link.holdAt("large value large");
      const writing = ask(node, "SET", "large", LARGE);
      await until("the SET is held", () => link.isHolding);
      let isSeen = false;
      const seeing = ask(node, "STRLEN", "large").finally(() => isSeen = true);
      const reading = reader.command("EXISTS", "key:1");
      const early = await Promise.race([reading.then(plain), sleep(MANDATE_MS)]);
      assert.equal(isSeen, false, "an uncommitted value was read");
      link.release();
      assert.deepEqual(await Promise.all([writing, seeing, reading.then(plain)]), [
        "+OK",
        LARGE.length,
        1,
      ]);
      return early === 1;
    });
  });

  await test.step("a new node loads the snapshot and the parts of the large value", async () => {
    const replica = await group.add();
    assert.equal(await ask(replica, "GET", "large"), LARGE);
    assert.equal(await ask(replica, "DBSIZE"), 32);
  });
});
