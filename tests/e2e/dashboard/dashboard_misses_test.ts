// suite: long
// The proxy's upstreams, reasons for misses and latest requests, on the Inference page.
import assert from "node:assert/strict";
import { TestBrowser } from "../../support/clients/browser.ts";
import { untilText } from "../../support/clients/dashboard_page.ts";
import { needs } from "../../support/needs.ts";
import { CHAT, chat, EMBEDDINGS, startProxy } from "../../support/proxy/proxy_client.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";

Deno.test("an operator sees why requests miss, but no prompt", needs("chromium"), async () => {
  await using setup = await startProxy();
  const { proxy, server } = setup;
  for (let i = 0; i < 41; i++) await proxy.post(CHAT, chat("secret"), { "x-call": `secret${i}` });
  await proxy.post(CHAT, chat("secret"), { "x-call": "secret0" });
  await proxy.post(`${CHAT}?key=secret`, chat("secret", { model: "<img src=x>", temperature: 1 }));
  await using browser = await TestBrowser.start();
  const { page, errors } = await browser.open(`http://127.0.0.1:${server.httpPort}/#/inference`);
  const rows = page.locator("#requests tbody tr");
  await untilText(page.locator("#reasons"), /x-call differed in 40 [^]*proxy-ignore-header/);
  const [time, outcome, reason, duration, ...rest] = await rows.first().locator("th, td")
    .allTextContents();
  assert.match(`${time} ${duration}`, /^\d\d:\d\d:\d\d [\d.]+\s.?s$/);
  assert.deepEqual([outcome, reason, ...rest], ["bypass", "sampled", "200", "<img src=x>", CHAT]);
  assert.equal(await rows.nth(1).locator("td").first().textContent(), "hit");
  assert.equal(await rows.count(), 32);
  assert.doesNotMatch(await page.content(), /secret/);
  for (const width of [1280, 375]) {
    await page.setViewportSize({ width, height: 800 });
    await page.waitForFunction("document.documentElement.scrollWidth <= innerWidth");
  }
  assert.deepEqual(errors, []);
});

Deno.test("the first screen says that a batch's input has expired", needs("chromium"), async () => {
  using clock = new ServerClock();
  await using setup = await startProxy({ clock, flags: ["--proxy-ttl", "8s"] });
  const { proxy, server } = setup;
  for (const [pauseMs, input] of [[0, ["a"]], [5000, ["b"]], [4000, ["a", "b"]]] as const) {
    clock.advance(pauseMs);
    await proxy.post(EMBEDDINGS, { input });
  }
  await using browser = await TestBrowser.start();
  const { page, errors } = await browser.open(`http://127.0.0.1:${server.httpPort}/#/inference`);
  const row = page.locator("#reasons tr", { hasText: "gone" });
  await untilText(row, /^gone1 repeated request found no entry.*raise the TTL/);
  const { y, height } = (await row.boundingBox())!;
  assert.ok(y + height < page.viewportSize()!.height, `it ends at ${y + height} px`);
  assert.deepEqual(errors, []);
});

Deno.test(
  "an operator copies an upstream's base URL, and sees no key",
  needs("chromium"),
  async () => {
    await using setup = await startProxy({
      flags: ["--proxy", "/b=http://127.0.0.1:1/sk-secret1/openai/v1"],
    });
    const { model, proxy, server } = setup;
    await using browser = await TestBrowser.start();
    const { page, errors } = await browser.open(`http://127.0.0.1:${server.httpPort}/#/inference`);
    await page.locator("#upstreams button").last().click();
    assert.deepEqual(await page.locator("#upstreams tbody :is(th, span)").allTextContents(), [
      ...["http://127.0.0.1:1/…/openai/v1", `${proxy.url}/b`, `${proxy.url}/b`],
      ...[model.url, proxy.url, `${proxy.url}/v1`],
    ]);
    await page.context().grantPermissions(["clipboard-read"]);
    assert.equal(await page.evaluate("navigator.clipboard.readText()"), `${proxy.url}/v1`);
    assert.deepEqual(errors, []);
  },
);
