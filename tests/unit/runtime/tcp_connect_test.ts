// Aborting a TCP connection while it is opened.
import assert from "node:assert/strict";
import { connectTcp } from "../../../src/runtime/tcp_connect.ts";
import { socketOf } from "../../../src/runtime/socket.ts";

Deno.test("connectTcp() closes a socket that connects just as it is aborted", async () => {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  using sender = await Deno.connect({ ...listener.addr, transport: "tcp" });
  using receiver = await listener.accept();
  const byte = new Uint8Array(1);
  const leaving = new AbortController();
  // The read and the connection become ready together, and the read is handled first.
  const aborted = socketOf(receiver).read(byte).then(() => leaving.abort());
  const sent = sender.write(byte);
  const attempt = connectTcp("127.0.0.1", listener.addr.port, leaving.signal).catch(() => null);
  using peer = await listener.accept();
  await Promise.all([sent, aborted]);
  (await attempt)?.close();
  assert.equal(await peer.read(byte).catch(() => null), null);
});
