// suite: long
// The proxy's entries on the Keys page.
import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import { TestBrowser } from "../../support/clients/browser.ts";
import { openKey, untilText } from "../../support/clients/dashboard_page.ts";
import { connect } from "../../support/clients/resp_client.ts";
import { needs } from "../../support/needs.ts";
import { answerInDecimals } from "../../support/proxy/decimal_vectors.ts";
import { vectorOf } from "../../support/proxy/model_answers.ts";
import {
  CHAT,
  chat,
  EMBEDDINGS,
  keyOf,
  ProxyClient,
  startProxy,
} from "../../support/proxy/proxy_client.ts";
import { startOnFixture } from "../../support/proxy/released_entries.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";

const chromium = needs("chromium");

async function shownText(page: Page, key: string): Promise<string> {
  await openKey(page, key);
  return await page.locator("#key-preview:visible").innerText();
}

Deno.test("the Keys page shows an entry's model, age and answer as text", chromium, async () => {
  await using setup = await startProxy();
  const { proxy, server, model } = setup;
  await using browser = await TestBrowser.start();
  const { page, errors } = await browser.open(`http://127.0.0.1:${server.httpPort}/`);
  const store = async (body: object, path = CHAT) => keyOf(await proxy.post(path, body));

  model.wordsOf = () => [..."<b>wörd</b>"];
  for (const stream of [false, true]) {
    assert.match(
      await shownText(page, await store(chat("a", { model: "<i>m:8b", stream }))),
      /^Model: <i>m:8b\nAge: \d+ s .*\n\nAnswer:\n<b>wörd<\/b>\n\nBody:\n/,
    );
    assert.equal(await page.locator("#key-preview *").count(), 0);
  }
  await page.getByLabel("Format", { exact: true }).selectOption("Hex");
  await untilText(page.locator("#key-preview"), /^000000 {2}4d 46 50 31/);

  const vector = await store({ model: "e", input: "a", encoding_format: "base64" }, EMBEDDINGS);
  const [, first] = /FLOAT32 × 8 \[([^,]+), /.exec(await shownText(page, vector))!;
  assert.equal(Math.fround(Number(first)), Math.fround(vectorOf("a")[0]));

  model.wordsOf = () => ["long ".repeat(60_000)];
  assert.match(await shownText(page, await store(chat("b"))), /Answer:\nlong .*\n… the rest/);
  model.wordsOf = () => ["long ".repeat(300_000)];
  assert.match(
    await shownText(page, await store(chat("c"))),
    /first 1 MiB.*\nAge.*\n\nBody:\n.*long/,
  );

  await proxy.command("SETRANGE", vector, "8", "<b>");
  assert.match(await shownText(page, vector), /^Model: e\nThis entry is damaged[^]*<b>/);

  model.behave = answerInDecimals;
  for (const [path, field] of [[EMBEDDINGS, "input"], ["/api/embeddings", "prompt"]]) {
    const answer = await proxy.post(path, { model: "e", [field]: "a" });
    const key = keyOf(answer);
    const decimals = /-?\d+\.\d{3,}/g;
    assert.equal(await proxy.command("GETRANGE", key, "0", "3"), "MFP2");
    assert.deepEqual((await shownText(page, key)).match(decimals), answer.text.match(decimals));
  }
  assert.deepEqual(errors, []);
});

Deno.test("the Keys page shows every entry of earlier releases", chromium, async () => {
  await using browser = await TestBrowser.start();
  for (const commit of ["1533e30", "1d10fb2"]) {
    using data = new DataDirectory();
    await using server = await startOnFixture(commit, data);
    const keys = await (await ProxyClient.of(server)).command("KEYS", "proxy:*") as string[];
    assert.ok(keys.length >= 7);
    const { page } = await browser.open(`http://127.0.0.1:${server.httpPort}/`);
    for (const key of keys) {
      const text = await shownText(page, key);
      assert.match(
        text,
        /^Model: .+\nAge: .+\n\n(?:Answer|Body|Output for one input):\n[^\ufffd]+$/,
      );
      if (text.includes("wörd")) assert.match(text, /Answer:\nwörd/);
    }
    await page.close();
  }
});

Deno.test("the Keys page shows an entry only while the user may read it", chromium, async () => {
  await using setup = await startProxy();
  const { proxy, server } = setup, key = keyOf(await proxy.post(CHAT, chat("a", { stream: true })));
  using admin = await connect(server.port);
  await admin.command(..."ACL SETUSER ann on >pw %R~proxy:m:* +@read +info +command".split(" "));
  await admin.command("CONFIG", "SET", "requirepass", "admin");
  await admin.command("AUTH", "admin");
  await using browser = await TestBrowser.start();
  const { page } = await browser.open(`http://127.0.0.1:${server.httpPort}/`);
  await page.getByLabel("User", { exact: true }).fill("ann");
  await page.getByRole("textbox", { name: "Password" }).fill("pw");
  await page.keyboard.press("Enter");
  assert.match(await shownText(page, key), /Answer:\nwörd/);
  await admin.command("ACL", "SETUSER", "ann", "resetkeys", "%W~proxy:*");
  await untilText(page.locator("#key-message"), /^NOPERM/);
});
