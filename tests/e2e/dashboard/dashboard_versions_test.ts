// suite: long
// The Tables page in a real browser, through loads, rollbacks, reloads and a silent server.
import assert from "node:assert/strict";
import { TestBrowser } from "../../support/clients/browser.ts";
import { lookUp, select, untilText } from "../../support/clients/dashboard_page.ts";
import { writeParquet } from "../../support/data/parquet_files.ts";
import { BY_ID, nightFile, table } from "../../support/data/versioned_tables.ts";
import { needs } from "../../support/needs.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { freePort, MayflyProcess, startServer } from "../../support/servers/server.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";

const need = needs("chromium");

Deno.test("the Tables page tells a killed load from a running one", need, async () => {
  using folder = new DataDirectory();
  using data = new DataDirectory();
  using clock = new ServerClock();
  const httpPort = freePort();
  const flags = ["--http-port", `${httpPort}`, ...data.flags("always")];
  const options = { clock, workers: 1, port: freePort(), flags };
  await using first = await startServer(options);
  await using browser = await TestBrowser.start();
  const { page } = await browser.open(`http://127.0.0.1:${httpPort}/#/tables`);
  const state = page.locator("#tables-list td").first();
  const notice = page.locator("#tables-notice");
  const load = ["table", "load", "users", nightFile(folder, 1, 40_000), ...BY_ID];
  const loader = new MayflyProcess([...load, "--rate", "500", "-p", `${first.port}`], {});
  try {
    // The reading is no part of this percentage.
    await untilText(state, /^loading: writing, [1-4]?[1-9] %$/);
    assert.ok(Number(await state.locator("progress").getAttribute("value")) > 0);
    assert.ok(await notice.isHidden());
  } finally {
    loader.signal("SIGKILL");
    await loader.exit;
  }
  clock.advance(10_000);
  await untilText(state, /^load without progress for 1\d s$/);
  await untilText(notice, /^A load of users has made no progress for 1\d s, in its writing phase/);
  assert.ok(await state.locator("progress").isHidden());

  await first.kill();
  clock.advance(20_000);
  await using _second = await startServer(options);
  await untilText(state, /^load without progress for 3\d s$/);
  clock.advance(30_000);
  await untilText(state, /^load abandoned$/);
  await untilText(notice, /^A load of users was abandoned/);
});

Deno.test("the Tables page", need, async (t) => {
  using folder = new DataDirectory();
  await using server = await startServer({ workers: 1 });
  await using browser = await TestBrowser.start();
  const { page, errors } = await browser.open(`http://127.0.0.1:${server.httpPort}/#/tables`);
  const versions = page.locator("#tables-versions tbody");
  const selected = versions.locator(".selected");
  const load = (night: number, ...flags: string[]): Promise<string> =>
    table(0, server, "load", "users", nightFile(folder, night, 100), ...BY_ID, ...flags);

  await t.step("tells a rolled-back version from a staged one", async () => {
    await load(1);
    await load(2);
    await table(0, server, "rollback", "users");
    await load(3, "--no-switch");
    await untilText(versions, /^3stagedno[\d.]+ KiB.*2rolled backno.*1servedyes/);
  });

  await t.step("follows the served version again once a clicked one is replaced", async () => {
    await select(page, "versions", "3");
    await untilText(selected, /^3staged/);
    await table(0, server, "switch", "users");
    await load(4);
    await untilText(selected, /^4served/);
  });

  await t.step("names a version that is an update", async () => {
    await page.route("**/v1/command", async (route) => {
      const text = await (await route.fetch()).text();
      await route.fulfill({ body: text.replace(/("state":"served"[^}]*)/, '$1,"is_update":1') });
    });
    await untilText(versions, /^4served, update.*3previous(?!, update)/);
    await page.unrouteAll({ behavior: "wait" });
  });

  await t.step("shows a whole UUID, and keeps the open table across a reload", async () => {
    const id = "dbdbdbdb-0d0d-4bdb-b0d0-dbdbdbdbdbdb";
    const file = writeParquet(folder, "visits.parquet", { id: [id], page: ["home"] });
    await table(0, server, "load", "visits", file, ...BY_ID);
    await select(page, "list", "visits");
    await page.reload();
    await untilText(page.locator("#tables-versions h3"), /^Versions of visits$/);
    assert.deepEqual(await lookUp(page, { id }), ["From version 1.", 'page|"home"']);
    const hiddenPx = await page.locator("#tables-ids input")
      .evaluate((input) => input.scrollWidth - input.clientWidth);
    assert.equal(hiddenPx, 0);
  });

  await t.step("reports an unanswered request, and continues", async () => {
    let isHeld = false;
    await page.route("**/v1/command", async (route) => {
      if (isHeld || !route.request().postData()!.includes("TABLE.INFO")) await route.continue();
      else isHeld = true;
    });
    await untilText(page.locator("#page-tables"), /The server has not answered within 10 s\./);
    await load(5);
    await untilText(page.locator("#tables-list tbody"), /^usersready5/);
  });
  assert.deepEqual(errors, []);
});
