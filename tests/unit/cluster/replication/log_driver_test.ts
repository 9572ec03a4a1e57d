// How the results of a log's queries reach the member.
import assert from "node:assert/strict";
import { LogDriver } from "../../../../src/cluster/replication/log_driver.ts";
import type { ReplicationLog } from "../../../../src/cluster/replication/replication_log.ts";

Deno.test("check() delivers the log's tail without a reader, until the member checks again", async () => {
  const record = new Uint8Array(1);
  const results = [{ first: 1, last: 8, record, tail: [record, record, record] }, null];
  const log: Partial<ReplicationLog> = { inspect: () => Promise.resolve(results.shift()!) };
  const driver = new LogDriver(log as ReplicationLog, () => 0);
  const events: unknown[] = [];
  driver.attach({
    checked: () => events.push("checked"),
    read(sequence) {
      events.push(sequence);
      if (sequence === 7) driver.check(sequence);
    },
    interrupted() {},
    answered() {},
  });
  driver.check(5);
  await new Promise((resolve) => setTimeout(resolve));
  assert.deepEqual(events, ["checked", 6, 7, "checked"]);
});
