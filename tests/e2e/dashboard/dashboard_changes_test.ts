// suite: long
// The Keys page in a real browser, while its keys change.
import assert from "node:assert/strict";
import { TestBrowser } from "../../support/clients/browser.ts";
import {
  choose,
  findKeys,
  goTo,
  openKey,
  rowsOf,
  runInConsole,
  untilText,
} from "../../support/clients/dashboard_page.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { startServer } from "../../support/servers/server.ts";

Deno.test("the Keys page", needs("chromium"), async (t) => {
  await using server = await startServer({ workers: 1 });
  using client = await connect(server.port);
  await using browser = await TestBrowser.start();
  const { page, errors } = await browser.open(`http://127.0.0.1:${server.httpPort}/`);
  const fields = page.locator("#key-rows tbody");
  const list = page.locator("#key-list");
  const message = page.locator("#key-message");
  const value = page.getByLabel("Value", { exact: true });
  const ask = async (...command: string[]): Promise<unknown> =>
    plain(await client.command(...command));
  const click = (name: string): Promise<void> =>
    page.getByRole("button", { name, exact: true }).click();
  const runAndReturn = async (...lines: string[]): Promise<void> => {
    await goTo(page, "Console");
    for (const line of lines) await runInConsole(page, line);
    await goTo(page, "Keys");
  };
  page.on("dialog", (dialog) => void dialog.accept());

  await t.step("shows what the console has changed", async () => {
    await client.pipeline([
      ["HSET", "user:7", "f0", "1"],
      ["SET", "user:70", "old"],
      ["SET", "user:71", "v"],
    ]);
    await openKey(page, "user:7");
    await untilText(fields, /^f01/);
    await click("f0");
    await runAndReturn("HSET user:7 f0 42", "DEL user:71", "SET user:72 new");
    await untilText(fields, /^f042/);
    assert.equal(await page.getByLabel("Field value").inputValue(), "42");
    await untilText(list, /^user:7hash.*user:70string[^u]*user:72string[^u]*$/);
    assert.match(await list.locator("[aria-current]").innerText(), /^user:7\s/);
    await openKey(page, "user:70");
    await runAndReturn("SET user:70 new");
    await until("the new value", async () => await value.inputValue() === "new");
    await value.fill("unsaved");
    await runAndReturn("SET user:70 newer");
    await untilText(
      message,
      /^Another client has changed the key\. The edit has not been saved\.$/,
    );
    assert.equal(await value.inputValue(), "unsaved");
  });

  await t.step("follows the open key's TTL and values, and redraws only what changes", async () => {
    await ask("HSET", "open", "a", "old", "b", "long ".repeat(50));
    await ask("EXPIRE", "open", "3600");
    await openKey(page, "open");
    await untilText(page.locator("#key-left"), /^expires in 59 min/);
    await fields.locator("summary").click();
    await ask("EXPIRE", "open", "60");
    await ask("HSET", "open", "a", "new", "c", "added");
    await untilText(page.locator("#key-left"), /^expires in \d\d s$/);
    await untilText(fields, /^anew.*cadded/);
    await untilText(page.locator("#key-facts"), /3 fields/);
    assert.equal(await fields.locator("details[open]").count(), 1);
    await ask("SET", "open", "a string");
    await until("the string", async () => await value.inputValue() === "a string");
    await ask("DEL", "open");
    await untilText(message, /^The key no longer exists\.$/);
    await ask("SET", "open", "back");
    await until("the new string", async () => await value.inputValue() === "back");
    assert.equal(await message.textContent(), "");
  });

  await t.step("saves once for a double click, and adds no field without a name", async () => {
    const doubleClick = async (name: string, write: string): Promise<void> => {
      const clicked = Promise.withResolvers<void>();
      await page.route("**/v1/command", async (route) => {
        await clicked.promise;
        await route.continue();
      });
      await ask("CONFIG", "RESETSTAT");
      await page.getByRole("button", { name }).dblclick();
      clicked.resolve();
      await untilText(page.locator("#key-panel"), /Saved\.|Field saved\./);
      await page.unrouteAll({ behavior: "wait" });
      assert.match(`${await ask("INFO", "commandstats")}`, new RegExp(`_${write}:calls=1,`));
    };
    await value.fill("twice");
    await doubleClick("Save value", "set");
    await ask("HSET", "twice", "f", "v");
    await openKey(page, "twice");
    await click("Add field");
    await click("Save field");
    await page.getByLabel("Field name").fill("g");
    await doubleClick("Save field", "hsetnx");
    assert.deepEqual(await ask("HKEYS", "twice"), ["f", "g"]);
  });

  await t.step("follows an extended TTL, and drops the keys that are gone", async () => {
    await client.pipeline(
      ["a", "b", "c", "d"].map((name) => ["SET", `ttl:${name}`, "v", "EX", "50"]),
    );
    await findKeys(page, "ttl:");
    await click("ttl:b");
    await client.pipeline([
      ["EXPIRE", "ttl:a", "9000"],
      ["PEXPIRE", "ttl:b", "1"],
      ["DEL", "ttl:c"],
    ]);
    await untilText(list, /^ttl:astring2 h \d+ min\d+ Bttl:d[^:]*$/);
    await untilText(page.locator("#key-status"), /^2 keys$/);
    await untilText(message, /^The key no longer exists\.$/);
    await choose(page, "Tree");
    await click("ttl: 2 keys");
    await ask("DEL", "ttl:d");
    await page.getByRole("button", { name: "ttl: 1 key" }).waitFor();
    await choose(page, "List");
  });

  await t.step("says why a value was not saved, and which TTL was removed", async () => {
    await ask("SET", "brief", "v");
    await openKey(page, "brief");
    await value.fill("mine");
    await ask("PEXPIRE", "brief", "1");
    await untilText(message, /^The key no longer exists\. The edit has not been saved\.$/);
    await click("Save value");
    await untilText(message, /^Not saved: the key has expired or has been deleted\.$/);
    await ask("HSETEX", "parts", "EX", "5000", "FIELDS", "1", "f", "v");
    await openKey(page, "parts");
    await untilText(fields, /^fv1 h/);
    await click("Remove TTL");
    await untilText(message, /^The key has no TTL\. Its fields keep their own TTLs\.$/);
  });

  await t.step("changes, adds and deletes fields", async () => {
    const fieldMessage = page.locator("#field-message");
    const save = async (text: string, outcome: RegExp): Promise<void> => {
      await page.getByLabel("Field value").fill(text);
      await click("Save field");
      await untilText(fieldMessage, outcome);
    };
    await click("f");
    await save("changed", /^Field saved\.$/);
    await untilText(fields, /^fchanged1 h/);
    await click("f");
    await page.getByLabel("Field value").fill("mine");
    await ask("HSET", "parts", "f", "theirs");
    await save("mine", /another client has changed/);
    await click("Add field");
    await page.getByLabel("Field name").fill("f");
    await save("mine", /already has this field/);
    await page.getByLabel("Field name").fill("<g>");
    await save("added", /^Field saved\.$/);
    assert.deepEqual(await ask("HMGET", "parts", "f", "<g>"), ["theirs", "added"]);
    await untilText(page.locator("#key-facts"), /2 fields/);
    await click("f");
    await click("Delete field…");
    await untilText(fields, /^<g>added–$/);
    await click("<g>");
    await click("Delete field…");
    await untilText(message, /^The key no longer exists\.$/);
    assert.equal(await ask("EXISTS", "parts"), 0);
  });

  await t.step("searches and sorts all fields of a wide hash", async () => {
    const pairs = (count: number): string[] =>
      Array.from({ length: count }, (_, i) => [`f${i}`, `${(700 - i) / 4}`]).flat();
    const range = page.locator("#key-range");
    const sortBy = (name: string): Promise<void> =>
      page.locator("#key-rows").getByRole("button", { name: new RegExp(`^${name}`) }).click();
    await ask("HSET", "wide", ...pairs(1000));
    await openKey(page, "wide");
    await sortBy("Field");
    await untilText(fields, /^f0175–f1174\.75–f2174\.5–/);
    await click("Next");
    await untilText(fields, /^f100150–/);
    await sortBy("Value");
    await untilText(fields, /^f999-74\.75–f998-74\.5–/);
    await sortBy("Value");
    await page.getByLabel("Find fields").fill("f12");
    await untilText(range, /^Matches 1–11$/);
    assert.deepEqual((await rowsOf(fields)).slice(0, 2), ["f12|172|–", "f120|145|–"]);
    await ask("HSET", "wide", ...pairs(10_001));
    await page.getByLabel("Find fields").fill("");
    await untilText(range, /^Only up to 10,000 fields can be sorted/);
    await page.getByLabel("Find fields").fill("none");
    await untilText(range, /^No field matches\.$/);
  });
  assert.deepEqual(errors, []);
});
