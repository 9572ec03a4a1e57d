// suite: long
// The dashboard in a real browser, through a change of password, an outage and eviction.
import assert from "node:assert/strict";
import { TestBrowser } from "../../support/clients/browser.ts";
import {
  findKeys,
  goTo,
  openKey,
  runInConsole,
  untilText,
} from "../../support/clients/dashboard_page.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { freePort, startServer } from "../../support/servers/server.ts";

const need = needs("chromium");

Deno.test("the dashboard asks for a password whenever it changes", need, async () => {
  await using server = await startServer({ workers: 2 });
  using client = await connect(server.port);
  await client.command("SET", "a", "1");
  await using browser = await TestBrowser.start();
  const { page } = await browser.open(`http://127.0.0.1:${server.httpPort}/`);
  await openKey(page, "a");
  for (const password of ["first", "second"]) {
    await client.command("CONFIG", "SET", "requirepass", password);
    await untilText(page.locator("#state"), /^login required$/);
    for (let i = 0; i < 3; i++) await page.keyboard.press("Escape");
    await page.getByRole("textbox", { name: "Password" }).fill(password);
    await page.keyboard.press("Enter");
    await untilText(page.locator("#state"), /^live$/);
    await openKey(page, "a");
    await goTo(page, "Console");
    assert.equal(await runInConsole(page, "GET a"), '"1"');
  }
});

Deno.test("the dashboard keeps an outage in view, and the Keys page recovers", need, async () => {
  const httpPort = freePort();
  const options = { workers: 1, port: freePort(), flags: ["--http-port", String(httpPort)] };
  await using first = await startServer(options);
  using client = await connect(first.port);
  await client.command("HSET", "a", "f", "1");
  await using browser = await TestBrowser.start();
  const { page } = await browser.open(`http://127.0.0.1:${httpPort}/`);
  await openKey(page, "a");
  await first.kill();
  await page.getByRole("button", { name: "Reload" }).click();
  await findKeys(page, "a");
  for (const part of ["status", "message"]) {
    await untilText(page.locator(`#key-${part}`), /^Cannot reach the server/);
  }
  await goTo(page, "Overview");
  await untilText(page.locator("#banner"), /Reconnecting/);
  await page.locator("#slow").scrollIntoViewIfNeeded();
  assert.equal((await page.locator("#banner").boundingBox())!.y, 0);

  await using _second = await startServer(options);
  await untilText(page.locator("#key-status"), /^0 keys$/);
  await untilText(page.locator("#key-message"), /^The key no longer exists/);
});

Deno.test("the Overview shows the evicted keys apart from the expired ones", need, async () => {
  await using server = await startServer({ workers: 1, flags: ["--maxmemory", "32mb"] });
  using client = await connect(server.port);
  await using browser = await TestBrowser.start();
  const { page } = await browser.open(`http://127.0.0.1:${server.httpPort}/`);
  await client.command("SET", "brief", "v", "PX", "1");
  await untilText(page.locator("#tile-keys .detail"), /^1 expired/);
  await untilText(page.locator("#tile-evicted:not(.warning) .figure"), /^0$/);
  const value = crypto.getRandomValues(new Uint8Array(50_000));
  await client.pipeline(Array.from({ length: 800 }, (_, i) => ["SET", `${i}`, value, "EX", "999"]));
  const figure = page.locator("#tile-evicted.warning .figure");
  await until("the total of INFO", async () => {
    const info = String(plain(await client.command("INFO")));
    return info.includes(`\nevicted_keys:${await figure.textContent()}\r`);
  });
});
