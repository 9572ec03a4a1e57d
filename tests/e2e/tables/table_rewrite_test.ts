// suite: long
// Erased rows leave the disk through rewrites, whatever happens in the middle of one.
import assert from "node:assert/strict";
import { connect } from "../../support/clients/resp_client.ts";
import { ids } from "../../support/data/parquet_files.ts";
import { loadColumns, table, tableFilesIn } from "../../support/data/versioned_tables.ts";
import { until } from "../../support/polling.ts";
import { ERASED_KEY, ErasureServer, mailOf, ROWS } from "../../support/servers/erasure_server.ts";
import { ask, untilReply } from "../../support/servers/node_group.ts";

function untilFiles(test: ErasureServer, count: number): Promise<unknown> {
  return until(`${count} files`, () => tableFilesIn(test.data), ({ length }) => length === count);
}

function untilForgotten({ server }: ErasureServer): Promise<unknown> {
  return untilReply(server, /^0$/, "EXISTS", ERASED_KEY);
}

Deno.test("rewrites remove the rows from all files, and change nothing else", async () => {
  await using test = await ErasureServer.start();
  await test.load(1);
  await test.load(2);
  await test.erase(6, 7);
  const before = await test.info();
  assert.equal(test.filesWith(mailOf(7, 1)).length, 1);
  await until("the metrics show both", async () => await test.metric("rewrites_pending") === 2);
  test.clock.advance(59_000);
  await test.server.untilLogged(/table 'users': rewrote version 2 without 2 erased rows/);
  await test.untilRewritten();
  await untilForgotten(test);
  await untilFiles(test, 2);
  for (const night of [1, 2]) assert.deepEqual(test.filesWith(mailOf(7, night)), []);
  await test.restart();
  const lasting = ({ versions }: typeof before): unknown =>
    versions.map((it) => ({ ...it, age_seconds: 0, resident: 0, rewrite_pending: 0, bytes: 0 }));
  assert.deepEqual(lasting(await test.info()), lasting(before));
  for (const night of [1, 2]) assert.deepEqual(await test.missingIn(night), [6, 7]);
});

Deno.test("a rewrite keeps the erasures, loads, switches and SWAPDB of its time", async () => {
  await using test = await ErasureServer.start();
  const { server } = test;
  await test.load(1);
  await test.erase(1);
  {
    using _held = await test.holdRewrite();
    assert.equal(await test.erase(1, 2), 1);
    await test.load(2);
    await table(0, server, "rollback", "users");
    await ask(server, "SWAPDB", "0", "3");
  }
  await server.untilLogged(/table 'users' in database 3: rewrote version 1 without 1 erased row/);
  assert.deepEqual([await test.missingIn(1, 3), await test.missingIn(2, 3)], [[1, 2], []]);
  assert.deepEqual(
    (await test.info(3)).versions.map((
      it,
    ) => [it.state, it.rows, it.columns[1].nulls, it.rewrite_pending]),
    [["served", ROWS - 2, 999, 1], ["rolled back", ROWS, 1000, 0]],
  );
  await test.untilRewritten(3);
  assert.deepEqual(await test.missingIn(1, 3), [1, 2]);
  await untilFiles(test, 2);
});

Deno.test("without space, rows are hidden, and the rewrite is reported until it succeeds", async () => {
  await using test = await ErasureServer.start("--table-disk-limit", "1mb");
  const { server, folder } = test;
  const load = (rowCount: number): Promise<string> =>
    loadColumns(0, server, folder, { id: ids(0, rowCount), x: ids(0, rowCount) }, "--force");
  await load(20_000);
  await load(20_000);
  assert.equal(await test.erase(7), 1);
  await test.advanceUntil("a failure", async () => await test.metric("rewrite_failed") === 1);
  await server.untilLogged(/version 2 keeps erased rows on disk, because its rewrite failed/);
  assert.deepEqual(await ask(server, "TABLE.GET", "users", "IDS", "7"), [null]);
  await table(0, server, "drop", "users", "--version", "1");
  await test.untilRewritten();
  await until("no failure", async () => await test.metric("rewrite_failed") === 0);
});

Deno.test("readers never see an erased row while files are rewritten without persistence", async () => {
  await using test = await ErasureServer.start("--persistence", "off");
  await test.load(1);
  await test.load(2);
  let erasedCount = 0;
  let isDone = false;
  const readers = [1, 2].map(async (version) => {
    while (!isDone) {
      const count = erasedCount;
      assert.deepEqual((await test.missingIn(version)).slice(0, count), ids(0, count).map(Number));
    }
  });
  const rewriteCount = (): number =>
    JSON.stringify(test.server.output()).split("rewrote").length - 1;
  try {
    await test.advanceUntil("four rewrites", async () => {
      const replies = await Promise.all([test.erase(erasedCount), test.erase(erasedCount)]);
      assert.deepEqual(replies.sort(), [0, 1]);
      erasedCount++;
      return rewriteCount() >= 4;
    });
  } finally {
    isDone = true;
    await Promise.all(readers);
  }
  await test.untilRewritten();
  await untilForgotten(test);
  assert.deepEqual((await test.info()).versions.map(({ rows }) => ROWS - rows), [
    erasedCount,
    erasedCount,
  ]);
});

Deno.test("near their bound, pending IDs are rewritten at once, and a call waits for that", async () => {
  await using test = await ErasureServer.start();
  const id = Array.from({ length: 600 }, (_, i) => `${i}`.padEnd(20_000, "-"));
  const load = (): Promise<string> =>
    loadColumns(0, test.server, test.folder, { id, x: ids(0, 600) });
  await load();
  await load();
  using client = await connect(test.server.port);
  const erase = ["TABLE.ERASE", "users", "IDS", ...id];
  const [refusal] = (await client.pipeline([["MULTI"], erase, ["EXEC"]]))[2] as unknown[];
  assert.match(JSON.stringify(refusal), /too many erased rows/);
  assert.equal(await client.command(...erase), id.length);
  assert.deepEqual((await test.info()).versions.map(({ rows }) => rows), [0, 0]);
  assert.ok(Number(await client.command("STRLEN", ERASED_KEY)) <= 16 * 2 ** 20);
});

Deno.test("COMPACT waits for the rewrites, and reports one that fails", async () => {
  await using test = await ErasureServer.start();
  const { server, data } = test;
  await test.load(1);
  await test.load(2);
  await test.erase(7);
  assert.equal(await ask(server, "COMPACT"), "+OK");
  for (const night of [1, 2]) assert.deepEqual(test.filesWith(mailOf(7, night)), []);
  assert.equal(await ask(server, "EXISTS", ERASED_KEY), 0);
  await test.erase(8);
  Deno.truncateSync(`${data.path}/${tableFilesIn(data)[0]}`, 0);
  assert.match(`${await ask(server, "COMPACT")}`, /^-ERR version \d .* keeps erased rows on disk/);
});
