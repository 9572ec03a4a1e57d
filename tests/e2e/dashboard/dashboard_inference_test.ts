// suite: long
// The figures per prefix and per index: on the Inference page, in INFO and in /metrics.
import assert from "node:assert/strict";
import { TestBrowser } from "../../support/clients/browser.ts";
import { rowsOf, untilText } from "../../support/clients/dashboard_page.ts";
import { needs } from "../../support/needs.ts";
import { connect, plain, type RespClient } from "../../support/clients/resp_client.ts";
import { until } from "../../support/polling.ts";
import { CHAT, chat, EMBEDDINGS, NO_AUDITS, startProxy } from "../../support/proxy/proxy_client.ts";
import { startServer } from "../../support/servers/server.ts";

async function createAndQueryIndex(client: RespClient, name: string): Promise<void> {
  await client.command("FT.CREATE", name, "PREFIX", "1", "doc:", "SCHEMA", "team", "TAG");
  await client.command("HSET", "doc:1", "team", "docs");
  for (let i = 0; i < 3; i++) await client.command("FT.SEARCH", name, "@team:{docs}");
}

Deno.test("INFO and /metrics report the size and query time of each index", async () => {
  await using server = await startServer({ workers: 1 });
  using client = await connect(server.port);
  await createAndQueryIndex(client, "a=b,c");
  const info = String(plain(await client.command("INFO", "search")));
  const line =
    /^search_index0:name=("[^,=]+"),db=0,documents=1,bytes=([1-9]\d*),queries=3,usec=([1-9]\d*),usec_per_query=([\d.]+),failures=0\r$/m
      .exec(info);
  assert.ok(line !== null, info);
  const [, name, bytes, usec, usecPerQuery] = line;
  assert.equal(JSON.parse(name), "a=b,c");
  assert.equal(usecPerQuery, (Number(usec) / 3).toFixed(2));
  const metrics = await (await fetch(`http://127.0.0.1:${server.httpPort}/metrics`)).text();
  const expected = {
    documents: 1,
    bytes,
    queries_total: 3,
    query_seconds_total: Number(usec) / 1e6,
    failures_total: 0,
  };
  for (const [metric, value] of Object.entries(expected)) {
    const sample = `mayfly_search_index_${metric}{index="a=b,c",db="0"} ${value}`;
    assert.ok(metrics.split("\n").includes(sample), sample);
  }
});

Deno.test({
  name:
    "the Inference page shows leases, waiters, savings and the rule per prefix, and the indexes",
  ...needs("chromium"),
  async fn() {
    const rule = "llm:* coalesce=2m soft-ttl=10m";
    await using server = await startServer({ workers: 2, flags: ["--cache-rule", rule] });
    using holder = await connect(server.port);
    using waiter = await connect(server.port, { timeoutMs: 120_000 });
    await createAndQueryIndex(holder, "<b>answers");
    await using browser = await TestBrowser.start();
    const { page, errors } = await browser.open(`http://127.0.0.1:${server.httpPort}/#/inference`);
    await page.getByText("No model calls have been measured").waitFor();
    const untilRow = (table: string, pattern: RegExp) =>
      until(`${pattern}`, async () => {
        return (await rowsOf(page.locator(`${table} tbody`))).some((row) => pattern.test(row));
      });

    assert.equal(await holder.command("GET", "llm:1"), null);
    const waiting = waiter.command("GET", "llm:1");
    await untilRow(
      "#prefixes",
      /^llm\|[^|]+\|–\|–\|–\|–\|1\|1\|0\|0\|.*\|llm:\* coalesce=2m soft-ttl=10m$/,
    );
    await untilText(page.locator("#tile-leases dd"), /^11 waiting$/);
    await holder.command("SET", "llm:1", "answer");
    assert.equal(plain(await waiting), "answer");
    await holder.pipeline(Array.from({ length: 98 }, () => ["GET", "llm:1"]));
    await untilRow(
      "#prefixes",
      /^llm\|≈ 99\.0 %\|≈ 99\|≈ [^|]*[1-9][^|]*\|1\|[\d.]+ m?s\|0\|0\|1\|0\|≈ 100\|1\|\d+ B\|/,
    );
    await untilText(page.locator("#tile-saved-calls .figure"), /^≈ 99$/);
    await untilText(page.locator("#tile-saved-calls .detail"), /^[\d.]*[1-9][\d.]*\/s over /);
    assert.ok(await page.getByText("No model calls have been measured").isHidden());

    await untilRow(
      "#indexes",
      /^<b>answers\|0\|1\|[\d.]+ \w*B\|[\d.]+ [µm]?s\|[^|]+\|3\|.*\|ready$/,
    );
    assert.equal(await page.locator("#page-inference canvas").count(), 4);
    assert.deepEqual(errors, []);
  },
});

Deno.test(
  "the Inference page shows the proxy's savings per model, also those before it was opened",
  needs("chromium"),
  async () => {
    await using setup = await startProxy({ flags: [...NO_AUDITS] });
    const { proxy, server } = setup, request = chat("a", { model: "<b>m" });
    const release = setup.model.hold(), first = [1, 2].map(() => proxy.post(CHAT, request));
    await proxy.untilJoined(1);
    release();
    await Promise.all(first);
    for (let i = 0; i < 3; i++) await proxy.post(CHAT, request);
    await proxy.post(CHAT, { ...request, temperature: 1 });
    await using browser = await TestBrowser.start();
    const { page, errors } = await browser.open(`http://127.0.0.1:${server.httpPort}/#/inference`);
    for (let loads = 0; loads < 2; loads++) {
      await untilText(page.locator("#tile-saved-calls dd"), /^40?\.?\d*[1-9]\d*\/s over /);
      await untilText(page.locator("#tile-coalesced .detail"), /^[\d.]*[1-9]\d*\/s over /);
      assert.equal(await page.locator("#tile-model-calls .figure").textContent(), "2");
      const [row] = await rowsOf(page.locator("#models tbody"));
      assert.match(row, /^<b>m\|4\|2\|80\.0 %\|5\|3\|1\|0\|0\|[^|]+\|52\|≈ [^|]+\|1 sampled$/);
      await page.reload();
    }
    assert.deepEqual(errors, []);
  },
);

Deno.test(
  "the Inference page counts a batch's inputs, and marks estimates",
  needs("chromium"),
  async () => {
    await using setup = await startProxy({ flags: [...NO_AUDITS] });
    const { proxy, server, model } = setup;
    // 0, 4, 2 and 3 inputs are saved. The last batch repeats one.
    for (const texts of ["abcd", "abcde", "ab", "ffff"]) {
      await proxy.post(EMBEDDINGS, { model: "m", input: [...texts] });
    }
    for (let i = 0; i < 3; i++) await proxy.post(CHAT, chat("a"));
    model.behave = ({ response }) => response.writeHead(404).end();
    await proxy.post(EMBEDDINGS, { model: "m", input: ["a", "failed"] });
    assert.equal(await proxy.metric("mayfly_proxy_inputs_saved_total"), 11);
    await using browser = await TestBrowser.start();
    const { page } = await browser.open(`http://127.0.0.1:${server.httpPort}/#/inference`);
    await untilText(page.locator("#tile-saved-inputs .figure"), /^11$/);
    assert.match((await rowsOf(page.locator("#models tbody")))[0], /^m\|3\|5\|55\.0 %\|20\|/);

    const fill = (prefix: string, length: number) =>
      proxy.command("MSET", ...Array.from({ length }, (_, i) => [`${prefix}:${i}`, "v"]).flat());
    const keys = page.locator("#prefixes tr", { hasText: "few" }).locator("td").nth(-3);
    await fill("many", 1000);
    await fill("few", 500);
    await untilText(keys, /^500$/);
    await fill("many", 6000);
    await untilText(keys, /^≈ \d+$/);
  },
);
