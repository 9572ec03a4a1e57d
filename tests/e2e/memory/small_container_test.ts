// suite: long, alone
// A full and busy server with a maxmemory of 128 MB fits a container of 256 MiB.
import assert from "node:assert/strict";
import { needsLinux } from "../../support/needs.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";

const CONTAINER_MIB = 256;
const KEYS = 400_000;
const BATCH = 1000;
const LARGE_VALUES = 10;

/** What the system cannot take back from a process. */
function anonymousMib(pid: number): number {
  const status = Deno.readTextFileSync(`/proc/${pid}/status`);
  return Number(/^RssAnon:\s+(\d+) kB$/m.exec(status)![1]) / 1024;
}

Deno.test({
  name: "a full server of 128 MB with a WAL fits into 256 MiB, even after large values over HTTP",
  ...needsLinux("/proc"),
  fn: fitsSmallContainer,
});

async function fitsSmallContainer(): Promise<void> {
  const dataDir = await Deno.makeTempDir();
  try {
    const log = ["--persistence", "on", "--data-dir", dataDir];
    await using server = await startServer({ workers: 1, flags: ["--maxmemory", "128mb", ...log] });
    const client = await connect(server.port, { timeoutMs: 60_000 });
    const value = "v".repeat(400);
    for (let from = 0; from < KEYS; from += BATCH) {
      const batch = Array.from({ length: BATCH }, (_, i) => ["SET", `key:${from + i}`, value]);
      for (const reply of await client.pipeline(batch)) assert.equal(plain(reply), "+OK");
    }
    const large = new Uint8Array(8_000_000).fill(7);
    for (let i = 0; i < LARGE_VALUES; i++) {
      const url = `http://127.0.0.1:${server.httpPort}/v1/keys/model:${i}`;
      assert.equal((await fetch(url, { method: "PUT", body: large })).status, 201);
      const got = await (await fetch(url)).bytes();
      assert.ok(got.length === large.length && got.every((byte) => byte === 7), `model:${i}`);
    }
    assert.equal(plain(await client.command("SAVE")), "+OK");
    const mib = anonymousMib(server.pid);
    assert.ok(mib < CONTAINER_MIB, `${mib.toFixed(0)} MiB of anonymous memory`);
    client.close();
  } finally {
    await Deno.remove(dataDir, { recursive: true });
  }
}
