// suite: long
// The key browser with every type of value, unusual names, and keys that change.
import assert from "node:assert/strict";
import { TestBrowser } from "../../support/clients/browser.ts";
import {
  findKeys,
  goTo,
  openKey,
  rowsOf,
  untilText,
} from "../../support/clients/dashboard_page.ts";
import { needs } from "../../support/needs.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { until } from "../../support/polling.ts";
import { startServer } from "../../support/servers/server.ts";

Deno.test({
  name: "the dashboard preserves unedited text byte for byte, under any key",
  ...needs("chromium"),
  async fn() {
    await using server = await startServer();
    using client = await connect(server.port);
    const stored = "\ufeffone\r\ntwo\rthree\nfo\0ur\r\n\r\n";
    // A path cannot name the second and the third: a browser takes them for steps in it.
    const keys = ["lines", ".", ".."];
    for (const key of keys) await client.command("SET", key, stored);
    await client.command("SET", "", "the empty key's");
    await using browser = await TestBrowser.start();
    const { page, errors } = await browser.open(`http://127.0.0.1:${server.httpPort}/`);
    const save = async () => {
      await page.getByRole("button", { name: "Save value" }).click();
      await untilText(page.locator("#key-message"), /^Saved\.$/);
    };
    const value = async (key: string) =>
      new TextDecoder("utf-8", { ignoreBOM: true })
        .decode(await client.command("GET", key) as Uint8Array);
    for (const key of keys) {
      await openKey(page, key);
      await save();
      assert.equal(await value(key), stored, key);
      await page.getByLabel("Value", { exact: true }).focus();
      await page.keyboard.press("Control+Home");
      await page.keyboard.press("ArrowDown");
      await page.keyboard.press("End");
      await page.keyboard.type("!");
      await page.keyboard.press("Enter");
      await page.keyboard.type("new");
      await save();
      const edited = "\ufeffone\r\ntwo!\r\nnew\rthree\nfo\0ur\r\n\r\n";
      assert.equal(await value(key), edited, key);
      await page.getByRole("button", { name: "Delete…" }).click();
      await page.getByRole("button", { name: "Delete the key" }).click();
      await untilText(page.locator("#key-status"), /^Deleted\.$/);
      assert.equal(plain(await client.command("EXISTS", key)), 0);
    }
    assert.equal(plain(await client.command("GET", "")), "the empty key's");
    assert.deepEqual(errors, []);
  },
});

Deno.test({
  name: "the key browser sorts keys and shows every type, without errors or leases",
  ...needs("chromium"),
  async fn() {
    await using server = await startServer({
      flags: ["--cache-rule", "* coalesce=1m soft-ttl=1ms"],
    });
    using client = await connect(server.port);
    const vector = new Uint8Array(Float32Array.of(0.25, -1.5).buffer);
    const schema = "half VECTOR FLAT 6 TYPE FLOAT16 DIM 2 DISTANCE_METRIC L2";
    await client.pipeline([
      `FT.CREATE users PREFIX 1 user: SCHEMA ${schema}`.split(" "),
      ["HSET", "user:7", "name", "<i>Ä b", "clicks", "41", "long", "x".repeat(999)],
      ["HEXPIRE", "user:7", "5000", "FIELDS", "1", "clicks"],
      ["HSET", "user:7", new Uint8Array([0, 255]), "bytes", "image", new Uint8Array(3_000_000)],
      ["HSET", "user:7", "full", vector, "half", new Uint8Array(Float16Array.of(1, 0.5).buffer)],
      ["SET", "user:10", vector, "EX", "5000"],
      ["SADD", "numbers", "3", "1", "2"],
      ["RPUSH", "jobs", ...Array.from({ length: 120 }, (_, i) => `job ${i}`)],
      ["JSON.SET", "doc", "$", '{"a":[1,2]}'],
      ["XADD", "events", "7-1", "kind", "start"],
      ["XGROUP", "CREATE", "events", "workers", "0"],
      ["XREADGROUP", "GROUP", "workers", "ann", "STREAMS", "events", ">"],
      ["CONFIG", "RESETSTAT"],
    ]);
    await using browser = await TestBrowser.start();
    const { page, errors } = await browser.open(`http://127.0.0.1:${server.httpPort}/#/keys`);
    await untilText(page.locator("#key-status"), /^6 keys$/);
    const listed = await rowsOf(page.locator("#key-list"));
    assert.deepEqual(listed.map((row) => row.split("|", 2).join(" ")), [
      "doc JSON",
      "events stream",
      "jobs list",
      "numbers set",
      "user:7 hash",
      "user:10 string",
    ]);
    assert.match(listed[5], /\|1 h 2\d min\|\d+ B$/);
    for (let i = 0; i < 2; i++) await page.getByRole("button", { name: "Size" }).click();
    assert.match((await rowsOf(page.locator("#key-list")))[0], /^user:7\|hash\|–\|[\d.]+ MiB$/);

    const rowsAt = async (range: RegExp) => {
      await untilText(page.locator("#key-range"), range);
      return await rowsOf(page.locator("#key-rows tbody"));
    };
    await openKey(page, "user:7");
    await untilText(page.locator("#key-facts"), /^hash · 7 fields · encoding hashtable/);
    const fields = (await rowsAt(/^1–7 of 7$/)).join("\n");
    const expected = [
      "image|(2.86 MiB)|–",
      "name|<i>Ä b|–",
      '"\\x00\\xff"|bytes|–',
      `${"x".repeat(120)}…`,
      "clicks|41|1 h 2",
      String.raw`full|"\x00\x00\x80>\x00\x00\xc0\xbf"`,
      "half|FLOAT16 × 2 [1, 0.5]",
    ];
    for (const text of expected) assert.ok(fields.includes(text), `${text} in ${fields}`);
    await page.locator("#key-rows summary").click();
    await untilText(page.locator("#key-rows pre"), /^x{999}$/);
    await openKey(page, "user:10");
    await page.getByLabel("Format", { exact: true }).selectOption("FLOAT32");
    await untilText(page.locator("#key-preview"), /^FLOAT32 × 2 \[0\.25, -1\.5\]$/);
    await openKey(page, "doc");
    await untilText(page.locator("#key-preview"), /^\{\n {2}"a": \[\n {4}1, 2\n/);
    await openKey(page, "numbers");
    assert.deepEqual(await rowsAt(/^1–3 of 3$/), ["1", "2", "3"]);
    await openKey(page, "jobs");
    await page.getByRole("button", { name: "Next" }).click();
    assert.equal((await rowsAt(/^101–120 of 120$/))[0], "100|job 100");
    await page.getByRole("button", { name: "Previous" }).click();
    assert.equal((await rowsAt(/^1–100 of 120$/))[99], "99|job 99");
    await openKey(page, "events");
    await untilText(page.locator("#key-groups"), /workers1107-1.*annworkers1/);

    const info = String(plain(await client.command("INFO", "stats", "namespaces")));
    assert.match(info, /^total_error_replies:0\r$/m);
    assert.doesNotMatch(info, /,(?:leases|hits|misses)=[1-9]/);
    assert.deepEqual(errors, []);
  },
});

Deno.test({
  name: "the key browser stays in place while tables grow",
  ...needs("chromium"),
  async fn() {
    await using server = await startServer();
    using client = await connect(server.port);
    await client.command("CONFIG", "SET", "slowlog-log-slower-than", "0");
    await using browser = await TestBrowser.start();
    const { page } = await browser.open(`http://127.0.0.1:${server.httpPort}/`);
    await goTo(page, "Keys");
    const topOf = async () => (await page.locator("#key-form").boundingBox())!.y;
    await untilText(page.locator("#facts"), /up/);
    const top = await topOf();
    for (let i = 0; i < 12; i++) await client.command("GET", `namespace${i}:a`);
    await untilText(page.locator("#prefixes"), /namespace11/);
    await untilText(page.locator("#slow"), /namespace11/);
    assert.equal(await topOf(), top);
  },
});

Deno.test({
  name: "the dashboard clears the previous key when the selected one cannot be read",
  ...needs("chromium"),
  async fn() {
    await using server = await startServer();
    using client = await connect(server.port);
    await client.command("MSET", "pair:1", "first", "pair:2", "second");
    await using browser = await TestBrowser.start();
    const { page } = await browser.open(`http://127.0.0.1:${server.httpPort}/`);
    await findKeys(page, "pair");
    const list = page.locator("#key-list");
    await list.getByRole("button", { name: "pair:1", exact: true }).click();
    await page.locator("#key-name").filter({ hasText: "pair:1" }).waitFor();
    await page.route("**/v1/command", (route) => route.fulfill({ status: 503, body: "{}" }));
    await list.getByRole("button", { name: "pair:2", exact: true }).click();
    await page.locator("#key-message").filter({ hasText: "The server returned status 503." })
      .waitFor();
    assert.equal(await page.locator("#key-open").isVisible(), false);
    await page.unroute("**/v1/command");
    await list.getByRole("button", { name: "pair:2", exact: true }).click();
    await page.locator("#key-name").filter({ hasText: "pair:2" }).waitFor();
    await until(
      "its value",
      async () => await page.locator("#key-value").inputValue() === "second",
    );
  },
});
