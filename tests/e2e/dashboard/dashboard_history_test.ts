// suite: long
// The day's history and the figures of cached answers, in a real browser.
import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import { TestBrowser } from "../../support/clients/browser.ts";
import { choose, untilText } from "../../support/clients/dashboard_page.ts";
import { connect } from "../../support/clients/resp_client.ts";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { EMBEDDINGS, NO_AUDITS, proxyFlags, startProxy } from "../../support/proxy/proxy_client.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { startServer } from "../../support/servers/server.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";

const HOUR_MS = 3_600_000;
const need = needs("chromium");

function legend(page: Page, name: string) {
  return page.getByRole("group", { name, exact: true }).locator(".legend");
}

function texts(count: number, start = 0): object {
  return { model: "m", input: Array.from({ length: count }, (_, i) => `text ${start + i}`) };
}

Deno.test("the dashboard shows a day of history, also when the clock jumps", need, async () => {
  using clock = new ServerClock();
  clock.advance(1000);
  await using server = await startServer({ clock });
  using client = await connect(server.port);
  await using browser = await TestBrowser.start();
  const { page, errors } = await browser.open(`http://127.0.0.1:${server.httpPort}/`);
  const keys = legend(page, "Keys");
  const note = page.locator("#page-overview .range-note");
  const slider = page.getByLabel("Values at");
  const addKey = async (count: number, afterMs: number) => {
    await client.command("SET", `k${count}`, "v");
    clock.advance(afterMs);
    await untilText(page.locator("#tile-keys .figure"), new RegExp(`^${count}$`));
  };
  await addKey(1, 1000);
  await choose(page, "24 h");
  await untilText(note, /worst second\. The history is still shorter than a day\.$/);
  assert.equal(await slider.getAttribute("min"), "-900");
  clock.advance(20 * HOUR_MS);
  await until("the axis is a day long", async () => await slider.getAttribute("min") === "-86400");
  await addKey(2, 1000);
  await untilText(keys, /^keys2$/);
  const checkPast = async () => {
    await slider.fill("-72000");
    await untilText(keys, /^keys1$/);
    await slider.fill("-60000");
    await untilText(page.locator("#moment-text"), /^16 h 40 min ago$/);
    await untilText(keys, /^keys–$/);
    await slider.fill("0");
  };
  await checkPast();

  clock.advance(-5 * HOUR_MS);
  await client.command("PING");
  await addKey(3, 1000);
  await untilText(keys, /^keys3$/);
  await checkPast();
  await choose(page, "1 min");
  await untilText(note, /^$/);
  await untilText(keys, /^keys3$/);
  assert.deepEqual(errors, []);
});

Deno.test("the Inference page shows the share saved and the cached answers", need, async () => {
  using clock = new ServerClock();
  // The feed sends a sample only if its time is later than that of the last one.
  const ticker = setInterval(() => clock.advance(1), 200);
  using _stopTicker = { [Symbol.dispose]: () => clearInterval(ticker) };
  using directory = new DataDirectory();
  const flags = [...directory.flags("always"), "--proxy-ttl", "1h", "--maxmemory", "64mb"];
  await using setup = await startProxy({ clock, flags: [...flags, ...NO_AUDITS] });
  const { model, proxy, server } = setup;
  await using browser = await TestBrowser.start();
  const { page, errors } = await browser.open(`http://127.0.0.1:${server.httpPort}/#/inference`);
  const untilAnswers = (pattern: RegExp) => untilText(page.locator("#tile-answers dd"), pattern);
  await untilAnswers(/^0counted$/);
  await choose(page, "24 h");
  clock.advance(1000);
  await proxy.post(EMBEDDINGS, texts(10));
  clock.advance(HOUR_MS / 2);
  await untilText(page.locator("#tile-model-calls .figure"), /^1$/);
  await untilAnswers(/^10counted$/);
  clock.advance(60_000);
  await untilText(legend(page, "Share of inputs saved"), /–$/);
  await proxy.post(EMBEDDINGS, texts(25));
  await proxy.command("SET", "proxy:not-an-answer", "x");
  await untilText(legend(page, "Share of inputs saved"), /40\.0 %$/);
  await untilAnswers(/^25counted$/);
  await untilText(legend(page, "Cached answers"), /^answers25$/);
  const size = await untilText(page.locator("#tile-answer-bytes .figure"), /^[\d.]+ KiB$/);
  assert.deepEqual(errors, []);

  await server.kill();
  const again = [
    ...proxyFlags(model.url),
    ...NO_AUDITS,
    ...flags,
    "--http-port",
    String(server.httpPort),
  ];
  clock.advance(1000);
  await using restarted = await startServer({ clock, workers: 2, flags: again });
  using client = await connect(restarted.port);
  await page.goto("about:blank");
  await page.goto(`http://127.0.0.1:${server.httpPort}/#/inference`);
  await untilAnswers(/^25counted$/);
  assert.equal(await page.locator("#tile-answer-bytes .figure").textContent(), size);
  clock.advance(HOUR_MS / 2);
  await untilAnswers(/^15counted$/);

  await client.command("CONFIG", "SET", "maxmemory-policy", "allkeys-lru");
  const filler = crypto.getRandomValues(new Uint8Array(50_000));
  await client.pipeline(Array.from({ length: 2000 }, (_, i) => ["SET", `large:${i}`, filler]));
  const left = (await client.command("KEYS", "proxy:m:" + "?".repeat(64)) as unknown[]).length;
  assert.ok(left < 15, `${left} answers are left`);
  await untilAnswers(new RegExp(`^${left}counted$`));

  await client.command("FLUSHALL");
  const keyOf = (i: number) => i % 2 === 0 ? `k${i}` : `proxy:m:${String(i).padStart(64, "0")}`;
  await client.pipeline(Array.from({ length: 30_000 }, (_, i) => ["SET", keyOf(i), "v"]));
  await untilAnswers(/^≈ 1[45](?:\.\d)?kan estimate$/);
  await client.command("DELPREFIX", "proxy:");
  await untilAnswers(/^–too few among the keys/);
  await client.command("FLUSHALL");
  await untilAnswers(/^0counted$/);
  assert.equal(await page.locator("#tile-answer-bytes .figure").textContent(), "0 B");
});
