// suite: long
// The dashboard in a real browser, through changes of its user and restarts of its server.
import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import { TestBrowser } from "../../support/clients/browser.ts";
import {
  goTo,
  logIn,
  openKey,
  runInConsole,
  untilText,
} from "../../support/clients/dashboard_page.ts";
import { connect } from "../../support/clients/resp_client.ts";
import { needs } from "../../support/needs.ts";
import { freePort, startServer } from "../../support/servers/server.ts";

const need = needs("chromium");

/** All texts and input values of the page, including hidden ones. */
async function contentOf(page: Page): Promise<string> {
  const values = await page.evaluate(
    `[...document.querySelectorAll("input, textarea")].map((it) => it.value)`,
  );
  return `${await page.locator("body").textContent()} ${values}`;
}

Deno.test("the dashboard keeps nothing of a former user", need, async () => {
  await using server = await startServer({ workers: 1, env: { MAYFLY_REQUIREPASS: "admin" } });
  using client = await connect(server.port);
  await client.pipeline([
    ["AUTH", "admin"],
    "ACL SETUSER ann on >pw ~* +@all".split(" "),
    "ACL SETUSER bob on >pw ~b:* +@read +info +command".split(" "),
    ["CONFIG", "SET", "slowlog-log-slower-than", "0"],
    ["MSET", "a:1", "secret of ann", "b:1", "secret of bob"],
  ]);
  await using browser = await TestBrowser.start();
  const { page } = await browser.open(`http://127.0.0.1:${server.httpPort}/`);
  await logIn(page, "ann", "pw");
  await untilText(page.locator("#slow"), /secret/);
  await client.command("CONFIG", "SET", "slowlog-log-slower-than", "-1");
  await openKey(page, "a:1");
  await goTo(page, "Console");
  await runInConsole(page, "GET a:1");
  await client.command("ACL", "DELUSER", "ann");
  await untilText(page.locator("#state"), /^login required$/);
  await untilText(page.getByRole("dialog"), /no longer accepts the password/);
  assert.doesNotMatch(await contentOf(page), /secret|a:1/);

  await logIn(page, "bob", "pw");
  await page.locator("#console-output").waitFor();
  await untilText(page.locator("#console-prompt"), /^bob@/);
  await page.getByRole("textbox", { name: "Command" }).press("ArrowUp");
  assert.doesNotMatch(await contentOf(page), /secret|a:1/);

  await openKey(page, "b:1");
  assert.match(await contentOf(page), /secret of bob/);
  await Promise.all([
    page.waitForEvent("load"),
    page.getByRole("button", { name: "Log out" }).click(),
  ]);
  await untilText(page.locator("#state"), /^login required$/);
  assert.doesNotMatch(await contentOf(page), /secret|b:1|bob/);
});

Deno.test("the dashboard reports a restart, after which it may need no login", need, async () => {
  const directory = await Deno.makeTempDir();
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => Deno.remove(directory, { recursive: true }));
  const httpPort = freePort();
  const flags = ["--http-port", String(httpPort), "--persistence", "on", "--data-dir", directory];
  const open = { workers: 1, port: freePort(), flags };
  const locked = { ...open, env: { MAYFLY_REQUIREPASS: "admin" } };
  await using first = await startServer(locked);
  using client = await connect(first.port);
  await client.pipeline([["AUTH", "admin"], "ACL SETUSER ann on >pw ~* +@all".split(" ")]);
  await client.command("MSET", "a", "1", "b", "2");
  await using browser = await TestBrowser.start();
  const { page } = await browser.open(`http://127.0.0.1:${httpPort}/`);
  const notice = page.locator("#restart");
  await logIn(page, "ann", "pw");
  await openKey(page, "a");
  assert.ok(await notice.isHidden());

  await first.kill();
  await using second = await startServer(open);
  await notice.waitFor();
  await untilText(notice, /restarted at \d{4}-\d\d-\d\d [\d:]{8}, and recovered 2 keys\./);
  await goTo(page, "Console");
  assert.equal(await runInConsole(page, "ACL WHOAMI"), '"default"');
  assert.ok(await page.getByRole("button", { name: "Log out" }).isHidden());
  await page.reload();
  await notice.getByRole("button", { name: "Dismiss" }).click();
  assert.ok(await notice.isHidden());
  await page.reload();
  await untilText(page.locator("#facts"), /worker/);
  assert.ok(await notice.isHidden());

  await second.kill();
  await using third = await startServer(locked);
  await page.getByRole("dialog").waitFor();
  await third.kill();
  await using _withoutFiles = await startServer({
    ...open,
    flags: [...flags.slice(0, 2), "--dashboard-readonly"],
  });
  await page.getByRole("link", { name: "Keys" }).waitFor({ state: "hidden" });
  await untilText(notice, /without its keys, because persistence is off/);
  assert.ok(await notice.isVisible());
  assert.equal(await runInConsole(page, "DBSIZE"), "(integer) 0");
});
