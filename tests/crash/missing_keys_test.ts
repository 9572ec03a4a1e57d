// suite: long
// Under typical cache traffic with snapshots, restarts and kills, every missing key has a reason.
import assert from "node:assert/strict";
import { processBytes } from "../../src/config/memory_budget.ts";
import { connect, plain, type RespClient } from "../support/clients/resp_client.ts";
import { CacheTraffic, type ModelKey, SHORT_TTL_MS } from "../support/data/cache_traffic.ts";
import { needsLinux } from "../support/needs.ts";
import { until } from "../support/polling.ts";
import { SEED } from "../support/seed.ts";
import { DataDirectory } from "../support/servers/data_directory.ts";
import { anonymousPeakMib } from "../support/servers/process_memory.ts";
import { startServer } from "../support/servers/server.ts";
import { ServerClock } from "../support/servers/server_clock.ts";
import { readInfo } from "../support/servers/server_numbers.ts";
import { EVICT_ANY_KEY } from "../support/eviction_flags.ts";

const MAXMEMORY = 64 * 2 ** 20, FULL = 0.9;
const EVICTIONS = "__keyevent@0__:evicted";
/** Background eviction may take this fraction of a full cache between the last event and a kill. */
const UNREPORTED_FRACTION_MAX = 0.03;
const SCALE = Number(Deno.env.get("MAYFLY_TRAFFIC_SCALE") ?? 1);
/**
 * The runs of the server. `writes` is a multiple of maxmemory. Short TTLs keep memory free. A disk
 * cache needs `diskWrites` for its file to wrap.
 */
const RUNS = [
  { writes: 7, shortFraction: 0.95, end: "kill" },
  { writes: 1, shortFraction: 0.95, end: "stop" },
  { writes: 2, diskWrites: 4, shortFraction: 0.5, end: "kill" },
  { writes: 1.5, diskWrites: 5, shortFraction: 0.1, end: "kill" },
  { writes: 0, shortFraction: 0, end: "stop" },
];

/** Deletions keep the live values within this part of the file, so no string may be evicted. */
const DISK_BYTES = 4 * MAXMEMORY, LIVE_FRACTION = 0.7;
const DISK_FLAGS = ["--disk-cache", `${DISK_BYTES}`, "--disk-cache-wait-ms", "60000"];

class Audit {
  readonly totals = { deleted: 0, expired: 0, unsynced: 0, evicted: 0, evictedAtKill: 0 };
  /** The keys that were written between the last sync and a kill. */
  unsynced = new Set<string>();
  /** How full memory was at the previous check. */
  #fill = 0;

  constructor(readonly traffic: CacheTraffic, readonly hasDisk: boolean) {}

  /** Marks the keys that were evicted since the last call, and checks that memory was full. */
  async readEvictions(client: RespClient, subscriber: RespClient): Promise<void> {
    await client.command("PUBLISH", EVICTIONS, "");
    const before = this.#fill;
    this.#fill = await fillOf(client);
    for (let name; (name = (plain(await subscriber.reply()) as string[])[2]) !== "";) {
      assert.ok(
        Math.max(before, this.#fill) >= FULL,
        `${name} was evicted at ${before} to ${this.#fill}`,
      );
      const key = this.traffic.keys.get(name);
      assert.ok(!this.hasDisk || key?.isHash !== false, `${name} could have moved to disk`);
      if (key !== undefined) key.isEvicted = true;
    }
  }

  /** Checks all values and counts the missing keys. Returns those that lack a reason. */
  async unexplained(client: RespClient): Promise<string[]> {
    const { keys } = this.traffic, entries = [...keys], lost: string[] = [];
    const replies = await client.pipeline(
      entries.map(([name, { isHash, tag }]) =>
        isHash ? ["HGET", name, "tag"] : ["GETRANGE", name, "0", `${tag.length - 1}`]
      ),
    );
    for (const [i, [name, key]] of entries.entries()) {
      const tag = plain(replies[i]), reason = this.#reasonOf(name, key);
      if (tag) {
        assert.equal(tag, key.tag, name);
        assert.ok(reason !== "deleted" && reason !== "expired", `${name} was ${reason}`);
        // A hash may have been logged without the TTL that followed it.
        if (reason === "unsynced") keys.delete(name);
      } else if (reason === null) lost.push(name);
      else {
        this.totals[reason]++;
        keys.delete(name);
      }
    }
    return lost;
  }

  /** Checks the keys after a start. */
  async checkStart(client: RespClient): Promise<void> {
    const { keys } = this.traffic, lost = await this.unexplained(client);
    this.#fill = await fillOf(client);
    const lostMax = !this.hasDisk && this.#fill >= FULL ? keys.size * UNREPORTED_FRACTION_MAX : 0;
    assert.ok(lost.length <= lostMax, `${lost.length} of ${keys.size} keys lost at ${this.#fill}`);
    this.totals.evictedAtKill += lost.length;
    for (const name of lost) keys.delete(name);
  }

  #reasonOf(name: string, key: ModelKey): keyof Audit["totals"] | null {
    if (key.isDeleted) return "deleted";
    if (key.expiresAtMs <= this.traffic.clock.nowMs) return "expired";
    return this.unsynced.has(name) ? "unsynced" : key.isEvicted ? "evicted" : null;
  }
}

async function fillOf(client: RespClient): Promise<number> {
  const info = await readInfo(client);
  return (info.number("used_memory") - info.number("used_memory_free_slots")) / MAXMEMORY;
}

async function send(client: RespClient, commands: string[][]): Promise<void> {
  assert.doesNotMatch((await client.pipeline(commands)).map(plain).join(), /-[A-Z]/);
}

for (const [workers, hasDisk] of [[1, false], [4, false], [4, true]] as const) {
  Deno.test(
    `every missing key has a reason, with --workers ${workers}${
      hasDisk ? " and a disk cache" : ""
    }`,
    needsLinux("/proc"),
    async () => {
      using directory = new DataDirectory();
      using clock = new ServerClock();
      const traffic = new CacheTraffic(SEED + workers, clock), audit = new Audit(traffic, hasDisk);
      const flags = [
        ...directory.flags("interval"),
        ...EVICT_ANY_KEY,
        "--maxmemory",
        `${MAXMEMORY}`,
      ];
      if (hasDisk) flags.push(...DISK_FLAGS);
      let carriedBytes = 0;
      const peakMib = { loading: 0, serving: 0 };
      for (const run of RUNS) {
        await using server = await startServer({ workers, clock, flags });
        peakMib.loading = Math.max(peakMib.loading, anonymousPeakMib(server));
        using stack = new DisposableStack();
        const open = async () => stack.use(await connect(server.port, { timeoutMs: 60_000 }));
        const [subscriber, ...clients] = await Promise.all(Array.from({ length: 5 }, open)),
          [client] = clients;
        await send(client, [["CONFIG", "SET", "notify-keyspace-events", "Ee"]]);
        await subscriber.command("SUBSCRIBE", EVICTIONS);
        await audit.checkStart(client);
        // Without snapshots, the next start meets all the keys that have expired.
        if (run === RUNS[0]) {
          await send(client, [["CONFIG", "SET", "auto-aof-rewrite-percentage", "0"]]);
        } else await client.command("BGSAVE");

        traffic.shortFraction = run.shortFraction;
        const writes = hasDisk ? run.diskWrites ?? run.writes : run.writes;
        for (
          const end = traffic.writtenBytes + SCALE * writes * MAXMEMORY;
          traffic.writtenBytes < end;
        ) {
          clock.advance(SHORT_TTL_MS / 2);
          await send(client, traffic.changes());
          await Promise.all(clients.map((each) => send(each, traffic.additions())));
          if (hasDisk) await send(client, traffic.removals(DISK_BYTES * LIVE_FRACTION));
          await audit.readEvictions(client, subscriber);
        }
        await until("every missing key has a reason", async () => {
          await audit.readEvictions(client, subscriber);
          return await audit.unexplained(client);
        }, (lost) => lost.length === 0);
        peakMib.serving = Math.max(peakMib.serving, anonymousPeakMib(server));

        if (hasDisk) carriedBytes += (await readInfo(client)).number("disk_cache_carried_bytes");
        if (run.end === "stop") continue;
        await send(client, [["SET", "synced", ""], ["WAITAOF", "1", "0", "0"]]);
        const synced = new Set(traffic.keys.keys());
        await send(client, traffic.additions());
        audit.unsynced = new Set(traffic.keys.keys()).difference(synced);
        await audit.readEvictions(client, subscriber);
        await server.kill();
      }
      const report = JSON.stringify({ ...audit.totals, carriedBytes, peakMib });
      console.log(report);
      assert.ok(
        audit.totals.deleted * audit.totals.expired *
            (hasDisk ? carriedBytes : audit.totals.evicted) > 0,
        report,
      );
      assert.ok(
        Math.max(peakMib.loading, peakMib.serving) * 2 ** 20 < processBytes(MAXMEMORY, workers),
        report,
      );
    },
  );
}
