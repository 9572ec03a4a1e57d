// The dashboard in a real browser: the Overview and Cluster pages, and login.
import assert from "node:assert/strict";
import { TestBrowser } from "../../support/clients/browser.ts";
import { goTo, openKey, untilText } from "../../support/clients/dashboard_page.ts";
import { SocketPeer } from "../../support/clients/http_client.ts";
import { needs } from "../../support/needs.ts";
import { connect, plain, type RespClient } from "../../support/clients/resp_client.ts";
import { until } from "../../support/polling.ts";
import { startServer } from "../../support/servers/server.ts";

/** Reads, writes and misses, a few hundred each second, until the function that it gives is called. */
function startLoad(client: RespClient): () => Promise<void> {
  let isOn = true;
  const done = (async () => {
    for (let round = 0; isOn; round++) {
      await client.pipeline([
        ["SET", `user:${round % 50}`, "some value"],
        ["MGET", `user:${round % 50}`, "user:1", "absent:1"],
        ["GET", `absent:${round % 10}`],
      ]);
      await new Promise((resolve) => setTimeout(resolve, 5));
    }
  })();
  return () => {
    isOn = false;
    return done;
  };
}

Deno.test({
  name: "the dashboard updates under load, and contacts only its own server",
  ...needs("chromium"),
  async fn() {
    await using server = await startServer({ workers: 2 });
    using client = await connect(server.port);
    await client.command("CONFIG", "SET", "slowlog-log-slower-than", "0");
    const stopLoad = startLoad(client);
    await using browser = await TestBrowser.start();
    const origin = `http://127.0.0.1:${server.httpPort}`;
    const { page, errors, addresses } = await browser.open(`${origin}/`);
    await untilText(page.locator("#state"), /^live$/);
    const requests = page.locator("#tile-requests .figure");
    const first = await untilText(requests, /^[1-9]/);
    await until("another number", async () => await requests.textContent() !== first);
    await untilText(page.locator("#tile-hits .figure"), /^(?:[1-9]\d?\.\d|100) %$/);
    await untilText(page.locator("#tile-p99 .figure"), /^≈ .*(?:µs|ms)$/);
    await untilText(page.locator("#tile-keys .figure"), /^50$/);
    await untilText(page.locator("#tile-keys .detail"), /^0 expired/);
    // Each chart has drawn something, and its legend says what.
    const charts = page.locator("#charts > [role=group]");
    assert.equal(await charts.count(), 14);
    await until("charts with canvases", async () => await charts.locator("canvas").count() === 14);
    await untilText(charts.first().locator("dd").first(), /^[1-9]/);
    await untilText(page.locator("#slow tbody"), /MGET user:/);
    await page.getByLabel("15 min").check({ force: true });
    // An earlier moment, by keyboard.
    const clock = page.locator(".chart-clock").nth(2);
    assert.equal(await clock.textContent(), "");
    await page.getByLabel("Values at").focus();
    await page.keyboard.press("ArrowLeft");
    await untilText(page.locator("#moment-text"), /^1 s ago$/);
    await untilText(clock, /^\d\d:\d\d:\d\d$/);
    await page.keyboard.press("End");
    await untilText(clock, /^$/);
    await stopLoad();
    await untilText(requests, /^0$/);
    await client.command("SET", "<b>binary", new Uint8Array([0, 255, 65]));
    await untilText(page.locator("#slow tbody"), /SET <b>binary "\\x00\\xffA"/);
    await goTo(page, "Cluster");
    assert.ok(await requests.isHidden());
    await untilText(page.locator("#nodes"), /standalone/);
    await untilText(page.locator("#workers tbody").first(), /0.*1/);
    await untilText(page.locator("#workers"), /key index\d.*iB/);
    await untilText(page.locator("#parameters"), /slowlog-log-slower-than/);
    await page.goBack();
    await requests.waitFor();
    assert.deepEqual(errors, []);
    assert.ok(addresses.some((address) => address.endsWith("/ws")), addresses.join(" "));
    for (const address of addresses) {
      assert.equal(new URL(address).host, `127.0.0.1:${server.httpPort}`, address);
    }
  },
});

Deno.test({
  name: "the dashboard prompts for the password once, and reuses it in the key browser",
  ...needs("chromium"),
  async fn() {
    const password = "gehëim";
    await using server = await startServer({ env: { MAYFLY_REQUIREPASS: password } });
    using client = await connect(server.port);
    await client.command("AUTH", password);
    await client.command("SET", "a", "hidden");
    await using browser = await TestBrowser.start();
    const { page, errors } = await browser.open(`http://127.0.0.1:${server.httpPort}/`);
    const field = page.getByRole("textbox", { name: "Password" });
    await field.waitFor();
    assert.equal(await page.locator("#tile-keys .figure").textContent(), "–", "nothing is told");
    await page.keyboard.press("Escape");
    await field.fill("wrong");
    await page.keyboard.press("Enter");
    await untilText(page.getByRole("alert"), /Wrong user name or password/);
    await field.fill(password);
    await page.keyboard.press("Enter");
    await untilText(page.locator("#tile-keys .figure"), /^1$/);
    assert.ok(!await field.isVisible());
    await openKey(page, "a");
    assert.equal(await page.getByLabel("Value", { exact: true }).inputValue(), "hidden");
    assert.deepEqual(errors, []);
  },
});

Deno.test('{"subscribe": "dashboard"} sends the history at once, and then new samples every second', async () => {
  await using server = await startServer({ workers: 2 });
  using client = await connect(server.port);
  type Message = { dashboard: { samples?: { atMs: number[] }; facts?: { workerCount: number } } };
  // Until the history holds something: it begins a second after the start.
  await until("a past of two samples", async () => {
    await using peer = await SocketPeer.open(server.httpPort);
    peer.send({ subscribe: "dashboard" });
    assert.deepEqual(await peer.next(), { subscribed: "dashboard" });
    assert.equal((await peer.next() as Message).dashboard.facts!.workerCount, 2);
    return (await peer.next() as Message).dashboard.samples!.atMs.length >= 2;
  });
  const counted = async () =>
    String(plain(await client.command("INFO", "commandstats"))).split("\r\n")
      .filter((line) => !line.startsWith("cmdstat_info:"));
  const before = await counted();
  await using peer = await SocketPeer.open(server.httpPort);
  peer.send({ subscribe: "dashboard" });
  await peer.next();
  await peer.next();
  const past = (await peer.next() as Message).dashboard.samples!.atMs;
  const news: number[] = [];
  while (news.length < 3) news.push(...(await peer.next() as Message).dashboard.samples!.atMs);
  const all = [...past, ...news];
  assert.deepEqual(all, [...new Set(all)].sort((a, b) => a - b), "each sample once, in order");
  assert.deepEqual(await counted(), before, "who looks leaves no trace in the numbers");
  await using knowing = await SocketPeer.open(server.httpPort);
  knowing.send({ subscribe: "dashboard", after: all.at(-1)! });
  await knowing.next();
  await knowing.next();
  const rest = (await knowing.next() as Message).dashboard.samples!.atMs;
  assert.ok(rest.every((atMs) => atMs > all.at(-1)!), "what it knows is not told again");
  peer.send({ unsubscribe: "dashboard" });
  await until("the end of it", async () => "unsubscribed" in (await peer.next() as object));
});
