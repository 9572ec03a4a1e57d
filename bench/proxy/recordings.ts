// What a large folder of recordings adds to a server's start and memory.
import assert from "node:assert/strict";
import { CHAT, chat, type ProxyClient } from "../../tests/support/proxy/proxy_client.ts";
import { RecordingRuns } from "../../tests/support/proxy/recording_runs.ts";
import { isToy } from "../toy_size.ts";
import { median } from "../peers/report/statistics.ts";

const PROMPT = "Summarize the following support ticket in one sentence. ".repeat(70);
const ask = (proxy: ProxyClient, i: number) => proxy.post(CHAT, chat(`${PROMPT}${i}`));

export async function measureRecordings(rounds: number): Promise<void> {
  await using runs = await RecordingRuns.start();
  Object.assign(runs.model, { wordCount: 2000, recordsCalls: false });
  for (const count of [1, isToy ? 10 : 10_000]) {
    await runs.run("record", async (proxy) => {
      for (let i = 0; i < count; i++) await ask(proxy, i);
    });
    const samples: number[][] = [];
    while (samples.length < rounds) {
      const startMs = performance.now();
      await runs.run("replay", async (proxy) => {
        assert.equal((await ask(proxy, count - 1)).cache, "hit");
        const hitMs = performance.now() - startMs;
        assert.equal((await ask(proxy, count)).status, 424);
        const missMs = performance.now() - startMs, info = await proxy.command("INFO", "memory");
        samples.push([hitMs, missMs, Number(/used_memory_rss:(\d+)/.exec(`${info}`)![1]) / 1e6]);
      }, { exitCode: 1 });
    }
    const [hit, miss, rss] = [0, 1, 2].map((i) =>
      Math.round(median(samples.map((each) => each[i])))
    );
    const bytes = runs.paths().reduce((sum, path) => sum + Deno.statSync(path).size, 0);
    console.log(
      `${count} recordings, ${Math.round(bytes / 1e6)} MB: first hit ${hit} ms after the start, ` +
        `first miss after ${miss} ms, RSS ${rss} MB`,
    );
  }
}
