// suite: long
// A real disk that fills up under a real server: writes are rejected, reads continue, service
// resumes, and nothing is lost.

import assert from "node:assert/strict";
import { needs, needsAll, needsTmpfs } from "../support/needs.ts";
import { assertSameBytes, payload } from "../support/data/payload.ts";
import { connect, plain, type RespClient } from "../support/clients/resp_client.ts";
import { wholeRow, writeRows } from "../support/data/feature_rows.ts";
import { until } from "../support/polling.ts";
import { freePort, runMayfly, startServer } from "../support/servers/server.ts";
import { SmallDisk } from "../support/servers/small_disk.ts";
import { infoNumber, readInfo } from "../support/servers/server_numbers.ts";
import { EVICT_ANY_KEY } from "../support/eviction_flags.ts";

const TMPFS = needsTmpfs();
const DISK_MIB = 48;
/** Freed later, because recovery needs space for a new snapshot. */
const BALLAST_MIB = 30;
const VALUE_BYTES = 100_000;
const WRITES_MAX = (DISK_MIB << 20) / VALUE_BYTES;

/** Runs a test. If its cleanup fails after an earlier error, reports both errors. */
async function tellingAll(test: () => Promise<void>): Promise<void> {
  try {
    await test();
  } catch (error) {
    const texts: string[] = [];
    let each = error;
    for (; each instanceof SuppressedError; each = each.suppressed) texts.push(String(each.error));
    throw texts.length === 0
      ? error
      : new Error([String(each), ...texts].join("\n"), { cause: each });
  }
}

function fullDiskTest(fsync: "always" | "interval"): void {
  Deno.test(
    `writes are rejected while the disk is full, and then resume, under --fsync ${fsync}`,
    TMPFS,
    async () => {
      using disk = new SmallDisk(DISK_MIB);
      const ballast = `${disk.path}/ballast`, dataDir = `${disk.path}/data`;
      Deno.writeFileSync(ballast, new Uint8Array(BALLAST_MIB << 20));
      const flags = ["--persistence", "on", "--data-dir", dataDir, "--fsync", fsync];
      const server = await startServer({ workers: 1, flags });
      const base = `http://127.0.0.1:${server.httpPort}`, written: number[] = [];
      const set = async (client: RespClient, i: number) => {
        const reply = plain(await client.command("SET", `key:${i}`, payload(VALUE_BYTES, i)));
        if (reply === "+OK") written.push(i);
        return reply;
      };
      try {
        let refused: unknown = null;
        for (let i = 0; refused === null && i < WRITES_MAX; i++) {
          using client = await connect(server.port);
          // Under `always` the failed write gets no reply, because its outcome is unknown.
          const reply = await set(client, i).catch((error) => {
            assert.match(String(error), /the server closed|reset/);
            return "+OK";
          });
          if (reply !== "+OK") refused = reply;
        }
        assert.match(String(refused), /^-MISCONF .*(?:No space left|ENOSPC)/);
        using client = await connect(server.port);
        assertSameBytes(await client.command("GET", "key:0"), payload(VALUE_BYTES, 0));
        assert.equal((await readInfo(client)).text("aof_last_write_status"), "err");
        assert.match(String(plain(await client.command("DEL", "key:0"))), /^-MISCONF /);
        // HTTP behaves the same: not ready, with the reason, and reads but no writes.
        const unready = await fetch(`${base}/readyz`);
        assert.equal(unready.status, 503);
        assert.match(
          (await unready.json()).reason,
          /^writes are rejected: .*(?:No space left|ENOSPC)/,
        );
        const put = await fetch(`${base}/v1/keys/key:0`, { method: "PUT", body: "x" });
        assert.equal(put.status, 503);
        assert.match((await put.json()).detail, /^MISCONF /);
        const got = await fetch(`${base}/v1/keys/key:0`);
        assertSameBytes(await got.bytes(), payload(VALUE_BYTES, 0));

        Deno.removeSync(ballast);
        const readiness = async () => {
          const { status, body } = await fetch(`${base}/readyz`);
          await body?.cancel();
          return status;
        };
        await until("the server is ready again", readiness, (status) => status === 200);
        // A read must not wait for the discarded records, even before the next write.
        assertSameBytes(await client.command("GET", "key:0"), payload(VALUE_BYTES, 0));
        assert.equal(await set(client, 10_000), "+OK");
        assert.equal((await readInfo(client)).text("aof_last_write_status"), "ok");
        const ready = await fetch(`${base}/readyz`);
        assert.deepEqual([ready.status, await ready.text()], [200, '{"status":"ready"}']);
        assert.equal(await set(client, 10_001), "+OK");
        // The last two writes may be lost under `interval`. All from before the failure must
        // survive.
        if (fsync === "interval") written.length -= 2;
        await server.kill();
        await using again = await startServer({ workers: 1, flags });
        using reader = await connect(again.port);
        for (const i of written) {
          assertSameBytes(
            await reader.command("GET", `key:${i}`),
            payload(VALUE_BYTES, i),
            `key:${i}`,
          );
        }
      } catch (error) {
        throw new Error(`${(error as Error).message}\n${server.output().stderr}`, { cause: error });
      } finally {
        await server.kill();
      }
    },
  );
}

fullDiskTest("always");
fullDiskTest("interval");

Deno.test(
  "a small disk takes any number of overwrites",
  TMPFS,
  () =>
    tellingAll(async () => {
      using disk = new SmallDisk(24);
      const flags = ["--persistence", "on", "--data-dir", disk.path];
      await using server = await startServer({ workers: 1, flags });
      using client = await connect(server.port);
      const value = payload(VALUE_BYTES, 1);
      for (let i = 0; i < 800; i++) {
        assert.equal(
          plain(await client.command("SET", `key:${i % 10}`, value)),
          "+OK",
          `write ${i}`,
        );
      }
      const info = await readInfo(client);
      assert.equal(info.number("log_failures"), 0);
      assert.ok(info.number("rdb_saves") > 0);
      assert.ok(info.number("log_bytes") > 3 * 24 * 2 ** 20);
    }),
);

Deno.test(
  "writes wait instead of filling a small disk while the snapshot thread has not started",
  needsAll(TMPFS, needs("prlimit")),
  () =>
    tellingAll(async () => {
      using disk = new SmallDisk(24);
      const flags = ["--persistence", "on", "--data-dir", disk.path];
      await using server = await startServer({ workers: 1, flags });
      using client = await connect(server.port, { timeoutMs: 60_000 });
      using observer = await connect(server.port);
      const limitOpenFiles = (count: number) => {
        const args = ["--pid", String(server.pid), `--nofile=${count}:`];
        assert.ok(new Deno.Command("prlimit", { args }).outputSync().success);
      };
      await readInfo(observer);
      // The snapshot thread starts only once there are free descriptors.
      limitOpenFiles(3);
      const value = payload(VALUE_BYTES, 1), count = 400;
      const written = client.pipeline(Array.from({ length: count }, () => ["SET", "k", value]));
      let before = 0;
      await until("the WAL stops growing", async () => {
        before = await infoNumber(observer, "log_bytes");
        await new Promise((resolve) => setTimeout(resolve, 300));
        return infoNumber(observer, "log_bytes");
      }, (bytes) => bytes > 8 * 2 ** 20 && bytes === before);
      limitOpenFiles(1024);
      assert.deepEqual(new Set((await written).map(plain)), new Set(["+OK"]));
      assert.equal(await infoNumber(observer, "log_failures"), 0);
    }),
);

Deno.test(
  "a disk that barely holds the data twice takes any number of writes at full speed",
  TMPFS,
  () =>
    tellingAll(async () => {
      using disk = new SmallDisk(256);
      const flags = ["--persistence", "on", "--data-dir", disk.path];
      await using server = await startServer({ workers: 1, flags });
      const clients = await Promise.all(Array.from({ length: 4 }, () => connect(server.port)));
      const value = payload(VALUE_BYTES, 1), keys = 1000;
      await Promise.all(clients.map(async (client, number) => {
        using _client = client;
        for (let i = number; i < keys * 6; i += clients.length) {
          assert.equal(plain(await client.command("SET", `key:${i % keys}`, value)), "+OK", `${i}`);
        }
      }));
      using client = await connect(server.port);
      const info = await readInfo(client);
      assert.equal(info.number("log_failures"), 0);
      assert.ok(info.number("rdb_saves") > 1);
    }),
);

Deno.test(
  "the server exits with 1 if it is stopped while the WAL cannot be written",
  TMPFS,
  async () => {
    using disk = new SmallDisk(8);
    const flags = ["--persistence", "on", "--data-dir", disk.path, "--fsync", "interval"];
    const server = await startServer({ workers: 1, flags });
    try {
      using client = await connect(server.port);
      const set = async (i: number) =>
        plain(await client.command("SET", `key:${i}`, payload(VALUE_BYTES, i)));
      let i = 0;
      await until("writes are refused", () => set(i++), (reply) => reply !== "+OK");
      assert.equal(await server.stop(), 1);
      assert.match(server.output().stderr, /stopped before the WAL was synced/);
    } finally {
      await server.kill();
    }
  },
);

Deno.test(
  "startup fails if the disk has no space to log the necessary evictions",
  TMPFS,
  async () => {
    using disk = new SmallDisk(48);
    const dataDir = `${disk.path}/data`, ballast = `${disk.path}/ballast`;
    const flags = ["--persistence", "on", "--data-dir", dataDir, "--workers", "1"];
    const server = await startServer({ flags });
    try {
      using client = await connect(server.port);
      for (let from = 0; from < 30_000; from += 100) {
        const args = Array.from({ length: 100 }, (_, i) => [`key:${from + i}`, "v".repeat(900)]);
        assert.equal(plain(await client.command("MSET", ...args.flat())), "+OK");
      }
      assert.equal(await server.stop(), 0);
    } finally {
      await server.kill();
    }
    using file = Deno.openSync(ballast, { write: true, create: true });
    const piece = new Uint8Array(4096);
    let bytes = 0;
    try {
      for (; bytes < 48 << 20;) bytes += file.writeSync(piece);
    } catch {
      // The disk is full. The space freed below holds a segment header and little more.
    }
    file.truncateSync(bytes - 4 * piece.length);
    const small = [...flags, ...EVICT_ANY_KEY, "--maxmemory", "16mb", "--http-port", "off"];
    const { code, stderr } = await runMayfly(["serve", "--port", String(freePort()), ...small]);
    assert.equal(code, 1, stderr);
    assert.match(stderr, new RegExp(`--data-dir ${dataDir} cannot be written: No space left`));
  },
);

Deno.test("startup fails on a read-only directory", TMPFS, async () => {
  using disk = new SmallDisk(4);
  disk.remountReadOnly();
  const flags = ["--persistence", "on", "--data-dir", disk.path, "--workers", "1"];
  const { code, stderr } = await runMayfly(["serve", "--port", String(freePort()), ...flags]);
  assert.equal(code, 1, stderr);
  assert.match(stderr, new RegExp(`--data-dir ${disk.path} cannot be used: Read-only`));
});

Deno.test("the log warns once before packed hashes outgrow the disk", TMPFS, async () => {
  // All rows need 55 MiB. Even the whole disk is less, so the outcome does not depend on how much
  // of it the server counts as free at that moment.
  using disk = new SmallDisk(54);
  const flags = ["--persistence", "on", "--data-dir", disk.path];
  await using server = await startServer({ workers: 1, flags });
  using client = await connect(server.port);
  const warnings = (): number => server.output().stderr.split("is becoming too small").length - 1;
  await writeRows(client, 15_000);
  assert.equal(plain(await client.command("SAVE")), "+OK");
  assert.equal(warnings(), 0);
  await writeRows(client, 28_000, wholeRow, 15_000);
  assert.equal(plain(await client.command("SAVE")), "+OK");
  assert.ok((await readInfo(client)).number("used_memory") < 8 * 2 ** 20);
  await server.stop();
  assert.equal(warnings(), 1);
});
