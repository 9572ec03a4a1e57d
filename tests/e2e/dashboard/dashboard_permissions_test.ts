// suite: long
// The dashboard for a restricted user, and in read-only mode.
import assert from "node:assert/strict";
import { TestBrowser } from "../../support/clients/browser.ts";
import {
  goTo,
  logIn,
  openKey,
  runInConsole,
  untilText,
} from "../../support/clients/dashboard_page.ts";
import { needs } from "../../support/needs.ts";
import { connect } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";

Deno.test({
  name: "the console and the key browser run as the user who logged in",
  ...needs("chromium"),
  async fn() {
    await using server = await startServer({ workers: 1, env: { MAYFLY_REQUIREPASS: "admin" } });
    using client = await connect(server.port);
    await client.command("AUTH", "admin");
    await client.command(..."ACL SETUSER ann on >pw ~a:* +@read +info +command".split(" "));
    await client.command("MSET", "a:1", "hers", "b:1", "private");
    await using browser = await TestBrowser.start();
    const { page } = await browser.open(`http://127.0.0.1:${server.httpPort}/`);
    await logIn(page, "ann", "pw");
    await goTo(page, "Console");
    assert.equal(await runInConsole(page, "get a:1"), '"hers"');
    assert.match(await runInConsole(page, "get b:1"), /^\(error\) NOPERM/);
    assert.match(await runInConsole(page, "del a:1"), /^\(error\) NOPERM/);
    await openKey(page, "a:1");
    assert.equal(await page.getByLabel("Value", { exact: true }).inputValue(), "hers");
    const buttons = page.locator("#key-panel").getByRole("button");
    assert.deepEqual(await buttons.allTextContents(), ["Reload"]);
    await client.command("HSET", "a:2", "f", "v");
    await openKey(page, "a:2");
    await untilText(page.locator("#key-rows tbody"), /^fv/);
    assert.deepEqual(await buttons.allTextContents(), ["Field", "Value", "TTL", "Reload"]);
    await client.command("ACL", "SETUSER", "ann", "+del");
    await page.getByRole("button", { name: "Delete…" }).waitFor();
    await client.command("ACL", "SETUSER", "ann", "resetkeys", "%R~a:*", "+@all", "-config");
    await page.getByRole("button", { name: "Delete…" }).waitFor({ state: "hidden" });
    assert.deepEqual(await buttons.allTextContents(), ["Field", "Value", "TTL", "Reload"]);

    await client.command("ACL", "SETUSER", "ann", "resetkeys");
    await untilText(page.locator("#key-message"), /^NOPERM/);
    assert.ok(await page.locator("#key-rows").isHidden());
    await goTo(page, "Cluster");
    await page.getByText("This user has no permission to run CONFIG GET.").waitFor();
  },
});

Deno.test({
  name: "--dashboard-readonly hides the Keys page and rejects writes in the console",
  ...needs("chromium"),
  async fn() {
    await using server = await startServer({ workers: 1, flags: ["--dashboard-readonly"] });
    using client = await connect(server.port);
    await client.command("SET", "a", "1");
    await using browser = await TestBrowser.start();
    const { page } = await browser.open(`http://127.0.0.1:${server.httpPort}/#/keys`);
    await page.locator("#page-overview").waitFor();
    assert.equal(await page.getByRole("link", { name: "Keys" }).count(), 0);
    await goTo(page, "Console");
    for (const line of ["set a 2", "flushall", "config set maxclients 9", "eval 'return 1' 0"]) {
      assert.match(await runInConsole(page, line), /--dashboard-readonly/, line);
    }
    assert.equal(await runInConsole(page, "gett a"), "(error) There is no command 'gett'.");
    assert.match(await runInConsole(page, "config gett a"), /There is no command 'config gett'/);
    assert.equal(await runInConsole(page, "get a"), '"1"');
    assert.match(await runInConsole(page, "config get maxclients"), /maxclients/);
  },
});
