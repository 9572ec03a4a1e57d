// suite: long
// The dashboard's model calls, saved and made, against the calls that the model server has counted.
import assert from "node:assert/strict";
import { modelTimeText } from "../../../src/dashboard/page/number_texts.js";
import { TestBrowser } from "../../support/clients/browser.ts";
import { goTo, rowsOf, untilText } from "../../support/clients/dashboard_page.ts";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { EVENT_HEADERS, sendJson } from "../../support/proxy/mock_model.ts";
import {
  CHAT,
  chat,
  EMBEDDINGS,
  proxySteps,
  startProxy,
} from "../../support/proxy/proxy_client.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";

const DAY_MS = 86_400_000;

Deno.test("the dashboard counts the calls of the model server", needs("chromium"), async (t) => {
  using clock = new ServerClock();
  await using setup = await startProxy({ clock, flags: ["--proxy-audit-share", "100%"] });
  const { model, proxy, server } = setup;
  await using browser = await TestBrowser.start();
  const { page, errors } = await browser.open(`http://127.0.0.1:${server.httpPort}/`);
  const embed = (letters: string) => proxy.post(EMBEDDINGS, { model: "m", input: [...letters] });

  /** Compares all pages with the model's count, and with the calls of a direct connection. */
  const compare = async (directCount: number): Promise<number> => {
    await proxy.untilIdle();
    const made = model.calls.filter(({ method }) => method === "POST").length;
    const saved = directCount - made;
    await goTo(page, "Overview");
    await untilText(page.locator("#tile-overview-saved-calls .figure"), new RegExp(`^${saved}$`));
    await untilText(page.locator("#tile-overview-saved-calls .detail"), new RegExp(`^${made} `));
    await goTo(page, "Inference");
    await untilText(page.locator("#tile-saved-calls .figure"), new RegExp(`^${saved}$`));
    await untilText(page.locator("#tile-model-calls .figure"), new RegExp(`^${made}$`));
    const rows = await rowsOf(page.locator("#models tbody"));
    assert.ok(rows.some((row) => row.startsWith(`m|${saved}|${made}|`)), `${rows}`);
    const info = String(await proxy.command("INFO", "namespaces"));
    assert.match(info, new RegExp(`"proxy",.*,model_calls=${made},model_calls_saved=${saved},`));
    const savedS = await proxy.metric("mayfly_proxy_model_seconds_saved_total");
    const namespaceS = await proxy.metric(
      'mayfly_namespace_model_seconds_saved{namespace="proxy"}',
    );
    assert.ok(Math.abs(namespaceS - savedS) < 1e-6, `${namespaceS} s and ${savedS} s`);
    assert.match(info, new RegExp(`"proxy",.*,model_s_saved=${Math.round(savedS)},`));
    const time = modelTimeText(savedS);
    await untilText(page.locator("#tile-saved-time .figure"), new RegExp(`^${time}$`));
    await untilText(
      page.locator("#prefixes tbody tr", { hasText: "proxy" }),
      new RegExp(`≈ ${time}`),
    );
    return made;
  };
  /** Sends equal requests, all of which arrive before the model answers. */
  const share = async (count: number, request: object): Promise<void> => {
    const release = model.hold();
    const before = await proxy.leaseChecks();
    const replies = Array.from({ length: count }, () => proxy.post(CHAT, request));
    await proxy.untilJoined(count - 1, before);
    release();
    await Promise.all(replies);
  };

  await proxySteps(t, setup, {
    async "with requests that pass through"() {
      for (let i = 0; i < 10; i++) await proxy.post(CHAT, chat("a"));
      for (let i = 0; i < 5; i++) await proxy.post(CHAT, chat("a", { temperature: 0.7 }));
      await (await fetch(`${proxy.url}/health`)).text();
      assert.equal(await compare(15), 6);
    },

    async "with shared calls, and batches that are partly cached"() {
      await share(6, chat("b"));
      await share(3, chat("b", { stream: true }));
      for (const letters of ["abc", "abcd", "db", "ee"]) await embed(letters);
      assert.equal(await compare(13), 5);
    },

    async "of which a shared failure saves none"() {
      model.behave = (call) => sendJson(call, {}, 500);
      await share(6, chat("c"));
      model.behave = ({ response }) =>
        response.writeHead(200, EVENT_HEADERS).write(": ping\n\n", () => response.destroy());
      await share(3, chat("c", { stream: true }));
      assert.equal(await compare(2), 2);
      assert.equal(await page.locator("#tile-saved-inputs .figure").textContent(), "0");
    },

    async "without the record of a new model version"() {
      await proxy.post(CHAT, chat("d"));
      await proxy.command("MODELVERSION", "2");
      await until("the record is stored", () => proxy.command("EXISTS", "proxy-versions"), Boolean);
      assert.equal(await compare(1), 1);
    },

    async "with checks and audits, also those that fail"() {
      model.wordsOf = () => ["same"];
      let requestCount = 0;
      const ask = async (texts: string[]): Promise<void> => {
        for (const text of texts) {
          await proxy.post(CHAT, chat(text));
          await embed(text);
          requestCount += 2;
        }
      };
      const texts = ["abcdefghijklmnopqrst", "uv", "w"];
      for (const pauseMs of [0, 1000, 70_000, 2 * DAY_MS]) {
        clock.advance(pauseMs);
        await ask([...texts, ...texts, "abcdefghijklmnopqrst" + pauseMs]);
      }
      await until("an audit", () => proxy.metric("mayfly_proxy_extra_model_calls_total"), Boolean);
      const made = await compare(requestCount);
      clock.advance(DAY_MS);
      model.behave = (call) => sendJson(call, {}, 503);
      await ask(texts);
      assert.ok(await compare(requestCount) > made);
    },
  });
  assert.deepEqual(errors, []);
});
