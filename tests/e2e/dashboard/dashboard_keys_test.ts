// suite: long
// The dashboard's Keys page in a real browser.
import assert from "node:assert/strict";
import { TestBrowser } from "../../support/clients/browser.ts";
import { openKey, untilText } from "../../support/clients/dashboard_page.ts";
import { needs } from "../../support/needs.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { until } from "../../support/polling.ts";
import { startServer } from "../../support/servers/server.ts";

Deno.test({
  name: "the dashboard finds a key, edits it, sets its TTL and deletes it",
  ...needs("chromium"),
  async fn() {
    await using server = await startServer();
    using client = await connect(server.port);
    const key = "model:7/ä b?%2F";
    await client.pipeline(Array.from({ length: 700 }, (_, i) => ["SET", `filler:${i}`, "x"]));
    await client.command("SET", key, '{"score": 0.5}', "EX", "5000");
    await client.command("SET", "bytes", new Uint8Array([0, 255, 65]));
    await using browser = await TestBrowser.start();
    const { page, errors } = await browser.open(`http://127.0.0.1:${server.httpPort}/`);
    const value = page.getByLabel("Value", { exact: true }), message = page.locator("#key-message");

    await openKey(page, key);
    await untilText(page.locator("#key-preview"), /^\{\n {2}"score": 0\.5\n\}$/);
    await page.getByLabel("Format", { exact: true }).selectOption("Text");
    assert.equal(await value.inputValue(), '{"score": 0.5}');
    assert.match(await page.locator("#key-facts").textContent() ?? "", /^string · 14 bytes/);
    await untilText(page.locator("#key-left"), /^expires in 1 h 2\d min$/);
    await value.fill('{"score": 0.9}\n');
    await page.getByRole("button", { name: "Save value" }).click();
    await untilText(message, /^Saved\.$/);
    assert.equal(plain(await client.command("GET", key)), '{"score": 0.9}\n');
    const leftS = Number(plain(await client.command("TTL", key)));
    assert.ok(leftS > 4000 && leftS <= 5000, `it keeps its TTL, not ${leftS}`);

    // Somebody else was quicker.
    await value.fill("mine");
    await client.command("SET", key, "theirs", "KEEPTTL");
    await page.getByRole("button", { name: "Save value" }).click();
    await untilText(message, /^Not saved/);
    assert.equal(plain(await client.command("GET", key)), "theirs");
    page.once("dialog", (dialog) => dialog.accept());
    await page.getByRole("button", { name: "Reload" }).click();
    await until("the other value", async () => await value.inputValue() === "theirs");
    await value.fill("mine");
    await page.getByRole("button", { name: "Save value" }).click();
    await untilText(message, /^Saved\.$/);

    await page.getByLabel("TTL in seconds").fill("100");
    await page.getByRole("button", { name: "Set TTL", exact: true }).click();
    await untilText(page.locator("#key-left"), /^expires in 1 min/);
    assert.ok(Number(plain(await client.command("TTL", key))) <= 100);
    await page.getByRole("button", { name: "Remove TTL" }).click();
    await untilText(page.locator("#key-left"), /^no TTL$/);
    assert.equal(plain(await client.command("TTL", key)), -1);

    await page.getByRole("button", { name: "Delete…" }).click();
    await page.getByRole("button", { name: "Cancel" }).click();
    assert.equal(plain(await client.command("EXISTS", key)), 1, "it was not meant");
    // By keyboard alone: the focus waits on the button that asked.
    await page.keyboard.press("Enter");
    await page.keyboard.press("Tab");
    await page.keyboard.press("Enter");
    await untilText(page.locator("#key-status"), /^Deleted\.$/);
    assert.equal(plain(await client.command("EXISTS", key)), 0);

    await openKey(page, "bytes");
    await untilText(page.locator("#key-preview"), /^000000 {2}00 ff 41 .*\.\.A$/);
    assert.ok(!await value.isVisible(), "bytes are no text to be edited");
    await page.getByLabel("Find keys").fill("filler:*");
    await page.getByRole("button", { name: "Find", exact: true }).click();
    await untilText(page.locator("#key-status"), /^\d+ keys so far$/);
    while (await page.getByRole("button", { name: "Scan more" }).isVisible()) {
      await page.getByRole("button", { name: "Scan more" }).click();
      await untilText(page.locator("#key-status"), /^\d+ keys/);
    }
    await untilText(page.locator("#key-status"), /^700 keys$/);

    await client.command("SELECT", "5");
    await client.command("SET", "other", "old");
    await page.getByLabel("Find keys").fill("");
    await page.locator("#key-database").selectOption("5");
    await untilText(page.locator("#key-status"), /^1 key$/);
    assert.ok(
      !await page.locator("#key-open").isVisible(),
      "the key of the other database is gone",
    );
    await openKey(page, "other");
    await value.fill("new");
    await page.getByRole("button", { name: "Save value" }).click();
    await untilText(message, /^Saved\.$/);
    assert.equal(plain(await client.command("GET", "other")), "new");
    assert.deepEqual(errors, []);
  },
});
