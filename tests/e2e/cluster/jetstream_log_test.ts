// The group's log on a real nats-server: conditions, reading, interruptions and trimming.
import assert from "node:assert/strict";
import { LEADER_ELECTED } from "../../../src/cluster/nats/subjects.ts";
import { REFUSED, UNKNOWN } from "../../../src/cluster/replication/replication_log.ts";
import { appendAfter, NatsServers, openStreams } from "../../support/servers/nats_servers.ts";
import { needs } from "../../support/needs.ts";

const bytesOf = (text: string) => new TextEncoder().encode(text);
const textOf = (bytes: Uint8Array | null) =>
  bytes === null ? null : new TextDecoder().decode(bytes);

Deno.test({
  name: "JetStreamLog appends under a condition, and readers get all records in order",
  ...needs("nats-server"),
  async fn() {
    await using servers = await NatsServers.start();
    await using streams = await openStreams(servers.urls[0], "t", 1);
    const { log } = streams;
    await streams.open();
    assert.deepEqual(await log.inspect(0), { first: 0, last: 0, record: null });
    const reading = log.read(1);
    assert.equal(await appendAfter(log, 0, bytesOf("a")), 1);
    assert.equal(await appendAfter(log, 0, bytesOf("late")), REFUSED);
    assert.equal(await appendAfter(log, 1, bytesOf("b")), 2);
    for (const [sequence, text] of [[1, "a"], [2, "b"]] as const) {
      const record = await reading.next();
      assert.deepEqual([record?.sequence, textOf(record!.bytes)], [sequence, text]);
    }
    assert.deepEqual((await log.inspect(1))?.tail?.map(textOf), ["b"]);
    const waiting = reading.next();
    reading.stop();
    assert.equal(await waiting, null);
    // More than the server sends without an answer to its flow control.
    const large = new Uint8Array(500_000).fill(7);
    for (let i = 2; i < 102; i++) assert.equal(await appendAfter(log, i, large), i + 1);
    assert.equal((await log.inspect(1))?.tail, undefined);
    const again = log.read(3);
    for (let i = 3; i < 103; i++) {
      const record = await again.next();
      assert.deepEqual([record?.sequence, record?.bytes.length], [i, large.length]);
    }
    again.stop();
    await log.trim(102);
    const look = await log.inspect(0);
    assert.deepEqual([look?.first, look?.last, look?.record?.length], [102, 102, large.length]);
    assert.equal((await log.inspect(5))?.record, null);
    const behind = log.read(5);
    assert.equal((await behind.next())?.sequence, 102, "reading goes on behind what was trimmed");
    await servers.stop();
    assert.equal(await behind.next(), null, "a lost connection ends the reading");
    assert.equal(await log.append(102, bytesOf("c")), UNKNOWN);
    assert.equal(await log.inspect(0), null);
    assert.match(streams.warnings.join("\n"), /cannot append to the replication log/);
  },
});

Deno.test(
  "an unanswered append ends when NATS announces a new leader, if the account may read that",
  needs("nats-server"),
  async () => {
    for (const mayRead of [true, false]) {
      const permissions = `permissions: { subscribe: { deny: "${
        mayRead ? "x" : "$JS.EVENT.>"
      }" } }`;
      const other = `authorization { users: [{ user: a, password: a, ${permissions} }] }`;
      await using servers = await NatsServers.start(1, { other: `${other}\nno_auth_user: a` });
      await using streams = await openStreams(servers.urls[0], "t", 1);
      const { log, manager, connection, warnings } = streams;
      log.watch();
      assert.equal(await appendAfter(log, 0, bytesOf("a")), 1);
      await manager.streams.update("MAYFLY_t_1", { no_ack: true });
      warnings.length = 0;
      const result = log.append(1, bytesOf("b"));
      connection.publish(`${LEADER_ELECTED}.MAYFLY_t_1`);
      assert.equal(await result, UNKNOWN);
      // Only a timeout is reported.
      assert.equal(warnings.length, mayRead ? 0 : 1);
    }
  },
);
