// suite: long
// The 24-hour view in a real browser, with more than a day of history. The feed is the server's own
// code, but runs in the test, which can fill its history at once.
import assert from "node:assert/strict";
import { listParameters } from "../../../src/config/parameters.ts";
import { DashboardFeed } from "../../../src/dashboard/dashboard_feed.ts";
import { DashboardSubscribers } from "../../../src/dashboard/dashboard_subscribers.ts";
import { DayHistory } from "../../../src/telemetry/day_history.ts";
import {
  FAMILIES,
  HEAT_BUCKETS,
  type Sample,
  SAMPLE_FIELDS,
} from "../../../src/telemetry/history.ts";
import { TestBrowser } from "../../support/clients/browser.ts";
import { choose, goTo, untilText } from "../../support/clients/dashboard_page.ts";
import { HttpPath } from "../../support/engine/http_path.ts";
import { needs } from "../../support/needs.ts";
import { startServer } from "../../support/servers/server.ts";

const MINUTE_MS = 60_000;
const DAY_MINUTES = 1440;

/** Returns half a minute, in which `keys` is the number of whole hours before the end. */
function sampleOf(atMs: number, minutesAgo: number, savedCallsPerS: number): Sample {
  return {
    ...Object.fromEntries(SAMPLE_FIELDS.map((field) => [field, 1])) as unknown as Sample,
    atMs,
    spanS: 30,
    keys: Math.floor(minutesAgo / 60),
    savedCallsPerS,
    families: FAMILIES.map(() => 1),
    heat: Array(HEAT_BUCKETS).fill(1),
  };
}

Deno.test(
  "the dashboard shows a whole day, and drops what is older",
  needs("chromium"),
  async () => {
    const { services: given, path } = new HttpPath();
    const parameters = listParameters(given.settings, given.config, 1024 ** 3, null);
    const feed = new DashboardFeed({ ...given, parameters }, path.engine.store);
    const subscribers = new DashboardSubscribers(feed, () => null);
    const day = new DayHistory(given.metrics.memory.dayHistory);
    const endMs = Math.floor(Date.now() / MINUTE_MS) * MINUTE_MS;
    for (let ago = DAY_MINUTES + 120; ago >= 0; ago--) {
      // The last day's halves have means of 10 and 30 calls per second.
      const mean = ago >= DAY_MINUTES ? 9000 : ago >= DAY_MINUTES / 2 ? 10 : 30;
      day.add(sampleOf(endMs - ago * MINUTE_MS - MINUTE_MS / 2, ago, 0));
      day.add(sampleOf(endMs - ago * MINUTE_MS, ago, 2 * mean));
    }

    await using server = await startServer({ workers: 1 });
    await using browser = await TestBrowser.start();
    const { page, errors } = await browser.open("about:blank");
    await page.routeWebSocket("**/ws", (socket) => {
      const send = (text: string): void => socket.send(text);
      const denied = { mayRun: () => false, mayChangeSomeKey: () => false };
      const client = { feedDenial: null, waitingBytes: 0, ...denied, send };
      socket.onMessage((text) => {
        const { subscribe, after = 0, dayFrom } = JSON.parse(String(text));
        if (subscribe === undefined) return;
        send('{"subscribed":"dashboard"}');
        subscribers.add(client, after, dayFrom);
      });
    });
    const ticker = setInterval(() => subscribers.tick(), 1000);
    using _stopTicker = { [Symbol.dispose]: () => clearInterval(ticker) };
    await page.goto(`http://127.0.0.1:${server.httpPort}/#/inference`);
    await choose(page, "24 h");
    await untilText(page.locator("#tile-saved-calls .detail"), /^20\/s over 24 h$/);

    await goTo(page, "Overview");
    await untilText(page.locator("#page-overview .range-note"), /worst second\.$/);
    const keys = page.getByRole("group", { name: "Keys", exact: true }).locator(".legend");
    for (const [agoS, hours] of [[86_400, 23], [43_200, 12], [3600, 1], [3540, 0]]) {
      await page.getByLabel("Values at").fill(String(-agoS));
      await untilText(keys, new RegExp(`^keys${hours}$`));
    }
    assert.deepEqual(errors, []);
  },
);
