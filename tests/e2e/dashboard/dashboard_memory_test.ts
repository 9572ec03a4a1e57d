// suite: long
// The dashboard of a server whose memory fills up, in a real browser.
import assert from "node:assert/strict";
import { TestBrowser } from "../../support/clients/browser.ts";
import { goTo, untilText } from "../../support/clients/dashboard_page.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { startServer } from "../../support/servers/server.ts";

const LIMIT_BYTES: number = 16 * 2 ** 20;

Deno.test(
  "the dashboard warns before memory is full, and counts refused writes",
  needs("chromium"),
  async () => {
    const flags = ["--maxmemory", "16mb", "--maxmemory-policy", "noeviction"];
    await using server = await startServer({ workers: 1, flags });
    using client = await connect(server.port);
    await using browser = await TestBrowser.start();
    const { page, errors } = await browser.open(`http://127.0.0.1:${server.httpPort}/`);
    const notice = page.locator("#memory-notice");
    let rowCount = 0;
    let refusedCount = 0;
    const addRows = async (): Promise<void> => {
      const commands = Array.from(
        { length: 100 },
        () => ["HSET", `row:${rowCount++}`, "f", "v".repeat(900)],
      );
      const replies = await client.pipeline(commands);
      refusedCount += replies.filter((reply) => plain(reply) !== 1).length;
    };
    const fillTo = async (share: number): Promise<void> => {
      const usedBytes = async (): Promise<number> =>
        Number(/used_memory:(\d+)/.exec(String(plain(await client.command("INFO", "memory"))))![1]);
      while (await usedBytes() < share * LIMIT_BYTES) await addRows();
    };

    await fillTo(0.7);
    await untilText(page.locator("#tile-memory .figure"), /^11\.\d MiB$/);
    assert.ok(await notice.isHidden());
    assert.equal(await page.locator("#tile-requests .detail").textContent(), "no errors");

    await fillTo(0.85);
    await untilText(
      notice,
      /^Keys that cannot be evicted take about 8\d % .*raise --maxmemory.*evict=yes/s,
    );
    await server.untilLogged(/keys that cannot be evicted take about 8\d %/);
    assert.equal(await page.locator("#tile-memory.warning").count(), 1);
    assert.equal(await page.locator("#memory-notice.failing").count(), 0);

    while (refusedCount < 1000) await addRows();
    const count = refusedCount.toLocaleString("en");
    await untilText(
      page.locator("#memory-notice.failing"),
      new RegExp(`refused ${count} writes, most recently at \\d\\d:\\d\\d:\\d\\d.*raise`, "s"),
    );
    await untilText(page.locator("#tile-memory .detail"), new RegExp(`${count} writes refused$`));
    await untilText(page.locator("#tile-requests .detail"), new RegExp(`^${count} errors so far$`));
    await goTo(page, "Keys");
    assert.ok(await notice.isVisible());

    await client.command("CONFIG", "SET", "maxmemory", `${Math.round(LIMIT_BYTES / 0.86)}`);
    const relief = await untilText(
      notice,
      /^There is free memory again.*none since \d\d:\d\d:\d\d/,
    );
    assert.match(relief, /about 8\d % of maxmemory/);
    assert.doesNotMatch(relief, /make room/);
    assert.equal(await page.locator("#memory-notice.failing").count(), 0);

    await client.command("CONFIG", "SET", "maxmemory-policy", "allkeys-lru");
    await client.command("CONFIG", "RESETSTAT");
    await until("the notice is gone", () => notice.isHidden());
    assert.deepEqual(errors, []);
  },
);
