// Connecting to a name with several addresses, on a Deno that tries only the first.
import assert from "node:assert/strict";
import { connectTcp, connectToAny } from "../../../src/runtime/tcp_connect.ts";
import { socketOf } from "../../../src/runtime/socket.ts";
import { until } from "../../support/polling.ts";

const NEVER: AbortSignal = new AbortController().signal;

/** Replaces `Deno.connect()` until the result is disposed. */
function replaceConnect(
  replacement: (options: Deno.ConnectOptions) => Promise<unknown>,
): Disposable {
  const { connect } = Deno;
  Object.assign(Deno, { connect: replacement });
  return { [Symbol.dispose]: () => void Object.assign(Deno, { connect }) };
}

Deno.test("connectTcp() resolves a name itself before Deno 2.9", async () => {
  const program = `
    Object.defineProperty(Deno, "version", { value: { deno: "2.8.3" } });
    Deno.connect = ({ hostname }) => Promise.reject(console.log(hostname));
    const { connectTcp } = await import("${
      import.meta.resolve("../../../src/runtime/tcp_connect.ts")
    }");
    await connectTcp("localhost", 1, new AbortController().signal).catch(() => {});`;
  const { stdout } = await new Deno.Command(Deno.execPath(), { args: ["eval", program] }).output();
  assert.match(new TextDecoder().decode(stdout), /^127\.0\.0\.1$/m);
});

Deno.test("connectToAny() goes on after a refusal, and reports the last one", async () => {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const { port } = listener.addr;
  using conn = await connectToAny(["::1", "127.0.0.1"], port, NEVER);
  assert.equal(conn.remoteAddr.hostname, "127.0.0.1");
  using _ = replaceConnect(({ hostname }) => Promise.reject(new Error(hostname)));
  await assert.rejects(connectToAny(["first", "last"], port, NEVER), { message: "last" });
});

Deno.test("connectToAny() overtakes a silent address, and closes its late connection", async () => {
  const silent = Promise.withResolvers<unknown>();
  const closed: string[] = [];
  const connTo = (name: string) => ({ name, close: () => closed.push(name) });
  using _ = replaceConnect(({ hostname }) =>
    hostname === "silent" ? silent.promise : Promise.resolve(connTo(hostname!))
  );
  const winner: object = await connectToAny(["silent", "second", "third"], 1, NEVER);
  assert.ok("name" in winner && winner.name === "second");
  silent.resolve(connTo("silent"));
  await until("a close", () => closed.length > 0);
  assert.deepEqual(closed, ["silent"]);
});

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

Deno.test("connectToAny() alternates between IPv6 and IPv4", async () => {
  const tried: string[] = [];
  using _ = replaceConnect(({ hostname }) => Promise.reject(tried.push(hostname!)));
  await assert.rejects(connectToAny(["::1", "::2", "::3", "127.0.0.1"], 1, NEVER));
  assert.deepEqual(tried, ["::1", "127.0.0.1", "::2", "::3"]);
});
