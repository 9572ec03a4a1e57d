// suite: long
// The Keys page in a real browser: the fields of a hash, searches, and unsaved edits.
import assert from "node:assert/strict";
import { TestBrowser } from "../../support/clients/browser.ts";
import {
  choose,
  findKeys,
  goTo,
  openKey,
  rowsOf,
  untilText,
} from "../../support/clients/dashboard_page.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { needs } from "../../support/needs.ts";
import { startServer } from "../../support/servers/server.ts";

function bytesOf({ buffer }: Float32Array | Float64Array): Uint8Array {
  return new Uint8Array(buffer);
}

Deno.test("the Keys page", needs("chromium"), async (t) => {
  await using server = await startServer({ workers: 1 });
  using client = await connect(server.port);
  await using browser = await TestBrowser.start();
  const { page, errors } = await browser.open(`http://127.0.0.1:${server.httpPort}/`);
  const table = page.locator("#key-rows tbody");
  const format = page.getByLabel("Format", { exact: true });

  await t.step("counts a field's TTL down, and drops what has expired", async () => {
    await client.pipeline([
      ["HSET", "user:1", "f1", "first", "f2", "second"],
      ["HEXPIRE", "user:1", "50", "FIELDS", "2", "f1", "f2"],
    ]);
    await openKey(page, "user:1");
    const [leftS] = (await untilText(table, /^f1first\d+ s/)).match(/\d+(?= s)/)!;
    await untilText(table, new RegExp(`^f1first(?!${leftS})\\d+ s`));
    const expiries = [
      [["HEXPIRE", "user:1", "2", "FIELDS", "1", "f1"], "#key-open", /1 field .*TTLf2second/s],
      [["EXPIRE", "user:1", "2"], "#key-message", /^The key no longer exists\.$/],
    ] as const;
    for (const [command, selector, pattern] of expiries) {
      await client.command(...command);
      await page.getByRole("button", { name: "Reload" }).click();
      await untilText(page.locator(selector), pattern);
    }
    assert.equal(await table.count(), 0);
  });

  await t.step("shows bytes as numbers only in the type that the user chooses", async () => {
    const doubles = bytesOf(Float64Array.of(1.5, 100));
    await client.pipeline([
      ["HSET", "hash", "v", doubles, "odd", Uint8Array.of(255), "text", "12345678"],
      ["RPUSH", "list", doubles],
      ["XADD", "stream", "1-1", "v", doubles],
      ["SET", "string", doubles],
    ]);
    for (const key of ["string", "list", "stream", "hash"]) {
      await openKey(page, key);
      await format.waitFor();
      const shown = key === "string" ? page.locator("#key-preview") : table;
      assert.doesNotMatch(await shown.innerText(), /×/, key);
      await format.selectOption("Hex");
      await untilText(shown, /00 00 f8 3f/);
      await format.selectOption("FLOAT64");
      await untilText(shown, /FLOAT64 × 2 \[1\.5, 100\]/);
    }
    assert.deepEqual((await rowsOf(table)).slice(1), ['odd|"\\xff"|–', "text|12345678|–"]);
  });

  await t.step("shows the shortest decimal of the same float", async () => {
    await client.command("SET", "floats", bytesOf(Float32Array.of(16777216, 1.0000001, 0.1, -0)));
    await openKey(page, "floats");
    await format.selectOption("FLOAT32");
    await untilText(page.locator("#key-preview"), /\[16777216, 1\.0000001, 0\.1, -0\]$/);
  });

  await t.step("shows a loaded table's floats as decimals, each on one line", async () => {
    const name = "a_long_name_".repeat(9);
    await client.command(
      ...["HSETROWS", "2", "row:1", "row:2", "FIELDS", "2"],
      ...[name, "FP32", bytesOf(Float32Array.of(1234567, 1))],
      ...["ratio", "FP64", bytesOf(Float64Array.of(0.1 + 0.2, 1))],
    );
    await openKey(page, "row:1");
    await untilText(table, /ratio/);
    assert.deepEqual(await rowsOf(table), [`${name}|1234567|–`, "ratio|0.30000000000000004|–"]);
    assert.ok(await format.isHidden());
    const lineCounts = await page.evaluate(
      `[...document.querySelectorAll("#key-rows td:nth-child(2)")].map((cell) => {
        const range = document.createRange();
        range.selectNodeContents(cell);
        return new Set([...range.getClientRects()].map(({ top }) => top)).size;
      })`,
    );
    assert.deepEqual(lineCounts, [1, 1]);
    await goTo(page, "Overview");
    await untilText(page.locator("#stored tr", { hasText: "row" }).locator("td").first(), /^2$/);
  });

  await t.step("finds keys with a pattern's characters, and ignores outer spaces", async () => {
    const keys = ["emb[0]", "doc:emb[0]:a", "emb0", "a*[b]", "url?q=1", " pad:x ", "pad:y"];
    await client.command("MSET", ...keys.flatMap((key) => [key, "v"]));
    const searches = {
      "emb[0]": ["doc:emb[0]:a", "emb[0]", "emb0"],
      "emb0 ": ["emb0"],
      " emb?": ["emb0"],
      "a*[b]": ["a*[b]"],
      "l?q": ["url?q=1"],
      "\\ pad:*": [" pad:x "],
    };
    for (const [text, found] of Object.entries(searches)) {
      await findKeys(page, text);
      await untilText(page.locator("#key-status"), /^\d+ keys?$/);
      assert.deepEqual(await page.locator("#key-list button").allTextContents(), found, text);
    }
  });

  await t.step("asks before it drops an edit, and clears a typed TTL", async () => {
    await client.command("MSET", "edit1", "one", "edit2", "two");
    const value = page.getByLabel("Value", { exact: true });
    const second = page.getByRole("button", { name: "edit2" });
    const questions: string[] = [];
    let isAccepted = false;
    page.on("dialog", (dialog) => {
      questions.push(dialog.message());
      void (isAccepted ? dialog.accept() : dialog.dismiss());
    });
    await findKeys(page, "edit");
    await page.getByRole("button", { name: "edit1" }).click();
    await value.fill("unsaved");
    await page.getByLabel("TTL in seconds").fill("5");
    await second.click();
    await untilText(page.locator("#key-list [aria-current]"), /^edit1/);
    await page.getByRole("button", { name: "Reload" }).click();
    await page.locator("#key-database").selectOption("1");
    await choose(page, "Tree");
    await second.click();
    assert.deepEqual(questions, Array(4).fill("Discard the unsaved edit of edit1?"));
    assert.equal(await page.locator("#key-database").inputValue(), "0");
    assert.equal(await value.inputValue(), "unsaved");

    isAccepted = true;
    await second.click();
    await untilText(page.locator("#key-name"), /^edit2$/);
    assert.equal(await page.getByLabel("TTL in seconds").inputValue(), "");
    assert.equal(plain(await client.command("GET", "edit1")), "one");
  });
  assert.deepEqual(errors, []);
});
