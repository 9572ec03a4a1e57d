// suite: long
// The dashboard's Tables page in a real browser.
import assert from "node:assert/strict";
import axe from "axe-core";
import { TestBrowser } from "../../support/clients/browser.ts";
import {
  choose,
  findKeys,
  goTo,
  logIn,
  lookUp,
  rowsOf,
  select,
  untilText,
} from "../../support/clients/dashboard_page.ts";
import { ids, writeParquet } from "../../support/data/parquet_files.ts";
import { BY_ID, nightFile, table, tableFilesIn } from "../../support/data/versioned_tables.ts";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, NodeGroup } from "../../support/servers/node_group.ts";
import { startServer } from "../../support/servers/server.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";
import { runHere } from "../../support/servers/tool_run.ts";

const HOUR_MS = 3_600_000;
const need = needs("chromium");
const nats = needs("nats-server");

Deno.test("the Tables page", need, async (t) => {
  using folder = new DataDirectory();
  using clock = new ServerClock();
  using data = new DataDirectory();
  await using server = await startServer({ clock, workers: 1, flags: data.flags("never") });
  await using browser = await TestBrowser.start();
  const { page, errors } = await browser.open(`http://127.0.0.1:${server.httpPort}/#/tables`, {
    widthPx: 1300,
  });
  const list = page.locator("#tables-list");
  const users = list.locator("tr", { hasText: "users" });
  const notice = page.locator("#tables-notice");
  const load = (
    night: number,
  ): string[] => ["load", "users", nightFile(folder, night, 20_000), ...BY_ID];

  await t.step("shows what is loaded, and how old it is", async () => {
    await untilText(list, /No tables yet/);
    await table(0, server, ...load(1), "--max-age", "26h");
    await untilText(users, /^usersready1\d+ s1 d 2 h20,0002[\d.]+ KiB(?:yes|no)\d{4}-/);
    clock.advance(27 * HOUR_MS);
    await untilText(users, /^usersstale11 d 3 h/);
    await untilText(notice, /^users is stale, and is still served: it is 1 d 3 h old/);
  });

  await t.step("reads a row of either version", async () => {
    await table(0, server, ...load(2), "--no-switch");
    await untilText(page.locator("#tables-versions tbody"), /^2staged.*1served/);
    assert.deepEqual(await lookUp(page, { id: " 7 " }), [
      "From version 1.",
      "night|1",
      'text|"7/1     "',
    ]);
    await select(page, "versions", "2");
    assert.deepEqual((await lookUp(page, {})).slice(0, 2), ["From version 2.", "night|2"]);
    assert.deepEqual(await lookUp(page, { id: "-1" }), ["Version 2 has no row with this ID."]);
    assert.match((await lookUp(page, { id: "seven" }))[0], /no integer/);
    await table(0, server, "switch", "users");
    await untilText(
      page.locator("#tables-versions tbody"),
      /^2servedyes[\d.]+ KiB.*1previousno[\d.]+ KiB/,
    );
    await untilText(users, /^usersready2/);
    assert.ok(await notice.isHidden());
    assert.equal((await lookUp(page, { id: "7" }))[1], "night|2");
    await ask(server, "TABLE.ERASE", "users", "IDS", "7");
    await untilText(page.locator("#tables-message"), /^Version 2 has no row with this ID\.$/);
    assert.equal(await page.locator("#tables-row tbody").textContent(), "");
    await untilText(users, /^usersrewrite pending2/);
    await untilText(page.locator("#tables-versions tbody"), /^2served, rewrite pending.*19,999/);
  });

  await t.step(
    "shows the columns and a row of a table with a composite key and live columns",
    async () => {
      const file = writeParquet(folder, "visits.parquet", {
        shop: ["a b", "c"],
        id: ids(0, 2),
        "<i>note": [null, "null"],
        big: [2n ** 63n - 1n, 0n],
        ratio: Float32Array.of(1.0000001, NaN),
      });
      const live = ["--live", "visit:{shop}:{id}", "--live-columns", "clicks:int64"];
      await table(0, server, "load", "visits", file, "--key", "shop,id", ...live);
      await ask(server, "HSET", "visit:a b:0", "clicks", "4");
      await ask(server, "HSET", "visit:c:1", "clicks", "many");
      await ask(server, "HSET", "visit:d:2", "clicks", "5");
      await select(page, "list", "visits");
      assert.deepEqual(await rowsOf(page.locator("#tables-columns tbody")), [
        "shop|string|0|key",
        "id|int64|0|key",
        "<i>note|string|1 (50.0 %)|file",
        "big|int64|0|file",
        "ratio|float32|0|file",
        "clicks|int64|–|live, from visit:{shop}:{id}",
      ]);
      assert.deepEqual(await lookUp(page, { shop: "a b", id: "0" }), [
        "From version 1.",
        "<i>note|null",
        "big|9223372036854775807",
        "ratio|1.0000001",
        "clicks|4",
      ]);
      assert.match(
        `${await lookUp(page, { shop: "c", id: "1" })}`,
        /unreadable.*\|"null".*\|nan,clicks\|null$/,
      );
      assert.match(
        `${await lookUp(page, { shop: "d", id: "2" })}`,
        /no row with this ID.*clicks\|5$/,
      );
    },
  );

  await t.step("reports damage, passes axe and fits a phone", async () => {
    for (const name of tableFilesIn(data).filter((each) => each.includes("-users-"))) {
      Deno.truncateSync(`${data.path}/${name}`, 10);
    }
    await untilText(page.locator("#tables-notice.failing"), /Version 2 of users has \d+ missing/);
    const key = "mayfly-table:users:{users}";
    const manifest = JSON.parse(`${await ask(server, "GET", key)}`);
    const versions = Array.from({ length: 101 }, (_, i) => (
      { ...manifest.versions[0], number: i + 1, state: i === 100 ? "staged" : "rolled back" }
    ));
    await ask(server, "SET", key, JSON.stringify({ ...manifest, stamp: "0".repeat(16), versions }));
    await untilText(users, /^usersdamaged, 100 versions damaged/);
    await select(page, "list", "users");
    await untilText(page.locator("#tables-versions tbody"), /^101staged, damaged.*100rolled back/);
    assert.equal((await rowsOf(page.locator("#tables-versions tbody"))).length, 101);
    await page.evaluate(axe.source);
    for (const width of [360, 1300]) {
      await page.setViewportSize({ width, height: 900 });
      assert.ok(Number(await page.evaluate("document.documentElement.scrollWidth")) <= width);
      const { violations } = await page.evaluate("axe.run()") as axe.AxeResults;
      assert.deepEqual(violations.map(({ id, nodes }) => `${id}: ${nodes[0].html}`), []);
    }
  });

  await t.step("keeps the pages out of the key browser", async () => {
    const status = page.locator("#key-status");
    await findKeys(page, "");
    await untilText(status, /^3 keys\. Tables are on the Tables page\.$/);
    await choose(page, "Tree");
    await untilText(page.locator("#key-tree"), /^visit: 3 keys$/);
    await findKeys(page, "mayfly-table:visits:*");
    await untilText(status, /^1 key$/);
    await goTo(page, "Overview");
    await untilText(page.locator("#stored tbody"), /^\(tables\)/);
  });

  await t.step("forgets a dropped table, and keeps the databases apart", async () => {
    await goTo(page, "Tables");
    await select(page, "list", "visits");
    await table(0, server, "drop", "visits");
    await untilText(notice, /^The table visits does not exist\./);
    assert.doesNotMatch(await page.locator("#page-tables").innerText(), /ERR/);
    await until("one table", async () => (await rowsOf(list.locator("tbody"))).length === 1);
    await untilText(page.locator("#tables-versions"), /^Versions of users/);
    await page.locator("#tables-database").selectOption("1");
    await untilText(list, /No tables yet/);
    assert.ok(await page.locator("#tables-open").isHidden());
  });
  assert.deepEqual(errors, []);
});

Deno.test(
  "the Tables page takes bytes as an ID, and shows structs, -0 and durations",
  need,
  async () => {
    using folder = new DataDirectory();
    await using server = await startServer({ workers: 1 });
    const optional = { repetition_type: "OPTIONAL" } as const;
    const fields = [{ name: "gap", type: "interval second" }];
    const file = writeParquet(folder, "t.parquet", {
      id: [Uint8Array.of(0xff, 32)],
      s: [{ zero: -0, base64: Uint8Array.of(0xfe) }],
      gap: [1_500_000n],
    }, {
      schema: [
        { name: "root", num_children: 3 },
        { name: "id", type: "BYTE_ARRAY", ...optional },
        { name: "s", num_children: 2, ...optional },
        { name: "zero", type: "DOUBLE", ...optional },
        { name: "base64", type: "BYTE_ARRAY", ...optional },
        { name: "gap", type: "INT64", ...optional },
      ],
      kvMetadata: [{
        key: "org.apache.spark.sql.parquet.row.metadata",
        value: JSON.stringify({ fields }),
      }],
    });
    await table(0, server, "load", "t", file, ...BY_ID);
    await using browser = await TestBrowser.start();
    const { page, errors } = await browser.open(`http://127.0.0.1:${server.httpPort}/#/tables`);
    assert.deepEqual(await lookUp(page, { id: '"\\xff "' }), [
      "From version 1. Durations are in seconds.",
      's|{zero: -0, base64: "\\xfe"}',
      "gap|1.500000",
    ]);
    assert.deepEqual(errors, []);
  },
);

Deno.test("the Tables page serves restricted users, also in read-only mode", need, async () => {
  using folder = new DataDirectory();
  await using server = await startServer({ workers: 1, flags: ["--dashboard-readonly"] });
  for (const name of ["items", "users"]) {
    await table(0, server, "load", name, nightFile(folder, 1, 10), ...BY_ID);
  }
  const rules = [
    "ann on >pw +info +table.get +table.info +table.list %R~users",
    "bob on >pw +info +table.get %R~users",
    "default -info",
  ];
  for (const rule of rules) await ask(server, "ACL", "SETUSER", ...rule.split(" "));
  await using browser = await TestBrowser.start();
  const { page, errors } = await browser.open(`http://127.0.0.1:${server.httpPort}/#/tables`);
  const users = page.locator("#tables-list tr", { hasText: "users" });
  await logIn(page, "ann", "pw");
  await untilText(users, /^usersready/);
  assert.equal((await lookUp(page, { id: "7" }))[1], "night|1");
  await ask(server, "ACL", "LOG", "RESET");
  await table(0, server, "load", "users", nightFile(folder, 2, 10), ...BY_ID);
  await untilText(users, /^usersready2/);
  assert.ok(!(await ask(server, "ACL", "LOG") as unknown[][]).flat().includes("ann"));

  await Promise.all([
    page.waitForEvent("load"),
    page.getByRole("button", { name: "Log out" }).click(),
  ]);
  await logIn(page, "bob", "pw");
  await untilText(page.locator("#tables-status"), /may not run TABLE\.LIST/);
  await page.getByLabel("Table name").fill("users");
  await page.keyboard.press("Enter");
  assert.deepEqual((await lookUp(page, { ID: "7" })).slice(0, 2), ["From version 2.", "night|2"]);
  await page.locator("#tables-database").selectOption("1");
  await untilText(page.locator("#tables-status"), /^This user may not run SELECT 1\.$/);
  assert.deepEqual(errors, []);
});

Deno.test("each node of a cluster shows all tables", nats.ignore ? nats : need, async () => {
  using folder = new DataDirectory();
  await using group = await NodeGroup.start();
  const [primary, replica] = await group.addPair();
  const other = await group.add("--cluster-group", "2");
  await group.primary([other]);
  assert.equal((await runHere("cluster", "add-group", "2", "--port", `${primary.port}`)).code, 0);
  // The two names have slots in different groups.
  for (const name of ["a", "b"]) {
    await table(0, primary, "load", name, nightFile(folder, 1, 20_000), ...BY_ID);
  }
  await using browser = await TestBrowser.start();
  for (const node of [primary, replica, other]) {
    const { page, errors } = await browser.open(`http://127.0.0.1:${node.httpPort}/#/tables`);
    await untilText(page.locator("#tables-list tbody"), /^aready1.*bready1/);
    for (const name of ["a", "b"]) {
      await select(page, "list", name);
      assert.deepEqual((await lookUp(page, { id: "19999" })).slice(1), [
        "night|1",
        'text|"19999/1 "',
      ]);
    }
    assert.deepEqual(errors, []);
    await page.close();
  }
});
