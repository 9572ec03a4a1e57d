// suite: long, alone
// The limit on WebSocket messages that arrive in fragments and never end.
import assert from "node:assert/strict";
import { needsLinux } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { statusMib } from "../../support/servers/process_memory.ts";
import { startServer } from "../../support/servers/server.ts";

const MIB = 2 ** 20, TEXT = 1, CONTINUATION = 0, FINAL = 0x80;
const LINUX = needsLinux("TCP_INFO"), OPTIONS = { workers: 1, flags: ["--maxmemory", "64mb"] };

async function write(conn: Deno.Conn, bytes: Uint8Array): Promise<void> {
  for (let at = 0; at < bytes.length;) at += await conn.write(bytes.subarray(at));
}

async function read(conn: Deno.Conn): Promise<string> {
  const bytes = new Uint8Array(1024);
  return new TextDecoder().decode(bytes.subarray(0, await conn.read(bytes) ?? 0));
}

async function open(port: number): Promise<Deno.Conn> {
  const conn = await Deno.connect({ hostname: "127.0.0.1", port });
  const request = "GET /ws HTTP/1.1\r\nHost: 127.0.0.1\r\nUpgrade: websocket\r\n" +
    `Connection: Upgrade\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: ${
      "A".repeat(22)
    }==\r\n\r\n`;
  await write(conn, new TextEncoder().encode(request));
  assert.match(await read(conn), /^HTTP\/1.1 101/);
  return conn;
}

/** Returns a frame of 1 MiB with `text`, padded with spaces and masked with zeros. */
function frame(kind: number, text = ""): Uint8Array {
  const bytes = new Uint8Array(14 + MIB).fill(32, 14);
  bytes.set([kind, 0xff]);
  new DataView(bytes.buffer).setUint32(6, MIB);
  bytes.set(new TextEncoder().encode(text), 14);
  return bytes;
}

const FIRST = frame(TEXT, '{"command":["PING"]}');
const MIDDLE = frame(CONTINUATION), LAST = frame(FINAL | CONTINUATION);

Deno.test(
  "a message that never ends is dropped, and a shorter one is answered",
  LINUX,
  async () => {
    await using server = await startServer(OPTIONS);
    using other = await open(server.httpPort!), endless = await open(server.httpPort!);
    const beforeMib = statusMib(server, "RssAnon");
    for (const conn of [other, endless]) await write(conn, FIRST);
    await assert.rejects(async () => {
      for (let i = 0; i < 1024; i++) await write(endless, MIDDLE);
    });
    await write(other, LAST);
    assert.match(await read(other), /PONG/);
    await until("RSS falls back", () => statusMib(server, "RssAnon") < beforeMib + 64);
  },
);

Deno.test("fragments of finished messages do not count towards the limit", LINUX, async () => {
  await using server = await startServer(OPTIONS);
  using conn = await open(server.httpPort!);
  for (let i = 0; i < 60; i++) {
    for (const each of [FIRST, MIDDLE, LAST]) await write(conn, each);
    assert.match(await read(conn), /PONG/);
  }
});
