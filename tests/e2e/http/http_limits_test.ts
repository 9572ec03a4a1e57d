// suite: long
// HTTP and WebSocket clients that are slow, or that reach a size limit.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { postCommand, SocketPeer } from "../../support/clients/http_client.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { until } from "../../support/polling.ts";
import { startServer } from "../../support/servers/server.ts";
import { answerOf, frame, send, upgrade } from "./http_setup.ts";

Deno.test("HTTP stores and returns 64 MiB, and frees the memory of an interrupted transfer", async () => {
  await using server = await startServer({
    workers: 1,
    flags: ["--maxmemory", "512mb", "--max-value-bytes", "64mb"],
  });
  const url = `http://127.0.0.1:${server.httpPort}/v1/keys/large`;
  const value = new Uint8Array(64 * 1024 * 1024);
  for (let i = 0; i < value.length; i += 997) value[i] = i & 255;
  const put = await fetch(url, { method: "PUT", body: value });
  assert.deepEqual([put.status, await put.text()], [201, ""]);
  const got = await fetch(url);
  assert.equal(got.headers.get("content-length"), String(value.length));
  const bytes = await got.bytes();
  assert.equal(bytes.length, value.length);
  for (let i = 0; i < value.length; i += 997) assert.equal(bytes[i], value[i]);

  // A download that is left, and an upload that is.
  const left = await fetch(url);
  await left.body!.cancel();
  using upload = await Deno.connect({ hostname: "127.0.0.1", port: server.httpPort });
  await send(
    upload,
    "PUT /v1/keys/half HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 9000000\r\n\r\nabc",
  );
  upload.close();
  const info = async (section: string, line: RegExp) => {
    const { result } = await postCommand(server.httpPort, ["INFO", section]) as { result: string };
    return line.test(result);
  };
  await until("no pin", () => info("memory", /\r\npinned_blocks:0\r\n/));
  await until("no buffer", () => info("memory", /\r\nbuffers_bytes:0\r\n/));
  assert.equal((await fetch(`${url}x`).then((each) => each.text().then(() => each))).status, 404);
  const tooLong = await fetch(url, { method: "PUT", body: new Uint8Array(value.length + 1) });
  assert.equal(tooLong.status, 413);
  await tooLong.body?.cancel();
});

Deno.test("HTTP cuts an endless body off at its limit and serves others meanwhile", async () => {
  await using server = await startServer({ workers: 1, flags: ["--max-value-bytes", "1mb"] });
  for (const path of ["/v1/keys/a", "/v1/mget", "/put"]) {
    using socket = await Deno.connect({ hostname: "127.0.0.1", port: server.httpPort });
    await send(
      socket,
      `${path === "/v1/keys/a" ? "PUT" : "POST"} ${path} HTTP/1.1\r\nHost: 127.0.0.1\r\n` +
        "Content-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n",
    );
    const piece = new Uint8Array(65_536).fill(32);
    let isOver = false;
    const answer = answerOf(socket, (text) => text.includes("\r\n\r\n")).then((text) => {
      isOver = true;
      return text;
    });
    for (let i = 0; i < 10_000 && !isOver; i++) {
      try {
        await send(socket, "10000\r\n");
        for (let at = 0; at < piece.length;) at += await socket.write(piece.subarray(at));
        await send(socket, "\r\n");
      } catch {
        break; // closed by the server
      }
    }
    assert.match(await answer, path === "/put" ? /^HTTP\/1\.1 400 / : /^HTTP\/1\.1 413 /, path);
    assert.equal(
      (await postCommand(server.httpPort, ["PING"]) as { result: string }).result,
      "PONG",
    );
  }
});

Deno.test("HTTP serves other clients while a body arrives byte by byte", async () => {
  await using server = await startServer({ workers: 1 });
  using socket = await Deno.connect({ hostname: "127.0.0.1", port: server.httpPort });
  await send(socket, "PUT /v1/keys/slow HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 20\r\n\r\n");
  for (let i = 0; i < 19; i++) {
    await send(socket, "x");
    assert.deepEqual(await postCommand(server.httpPort, ["EXISTS", "slow"]), { result: 0 });
  }
  await send(socket, "x");
  assert.match(await answerOf(socket, (text) => text.includes("\r\n\r\n")), /^HTTP\/1\.1 201 /);
});

Deno.test("/ws disconnects a client that does not answer the close frame", async () => {
  await using server = await startServer({ workers: 1 });
  using client = await connect(server.port);
  await client.command("SET", "a", "x".repeat(100_000));
  using socket = await Deno.connect({ hostname: "127.0.0.1", port: server.httpPort });
  await upgrade(socket);
  const list = async () => String(plain(await client.command("CLIENT", "LIST")));
  // The kernels' buffers take some MB of the 30.
  for (let i = 0; i < 300; i++) await socket.write(frame('{"command":["GET","a"]}'));
  await until("unread replies", async () => / omem=[1-9]\d{6,} .*cmd=get /.test(await list()));
  const id = /id=(\d+) .* laddr=127\.0\.0\.1 /.exec(await list())![1];
  assert.equal(plain(await client.command("CLIENT", "KILL", "ID", id)), 1);
  await until("the client's end", async () => !(await list()).includes(`id=${id} `));
  assert.match(String(plain(await client.command("INFO", "clients"))), /connected_clients:1\r\n/);
});

Deno.test("/ws drops only the client with the largest backlog when the total limit is exceeded", async () => {
  // All clients together may leave a quarter of it.
  await using server = await startServer({ workers: 1, flags: ["--maxmemory", "32mb"] });
  using client = await connect(server.port);
  await client.command("SET", "a", "x".repeat(100_000));
  await using quiet = await SocketPeer.open(server.httpPort);
  using socket = await Deno.connect({ hostname: "127.0.0.1", port: server.httpPort });
  await upgrade(socket);
  // The kernels' buffers take some MB of the 30.
  for (let i = 0; i < 300; i++) await socket.write(frame('{"command":["GET","a"]}'));
  // Those commands run only because these fill the queue.
  const filler = frame(`{"command":["PING"]}`.padEnd(125));
  const fillers = ReadableStream.from([Buffer.concat(Array(110_000).fill(filler))]);
  await fillers.pipeTo(socket.writable, { preventClose: true, preventAbort: true }).catch(() => {});
  const stats = async () => String(plain(await client.command("INFO", "stats")));
  const list = async () => String(plain(await client.command("CLIENT", "LIST")));
  await until("a disconnection", async () => {
    return (await stats()).includes("client_output_buffer_limit_disconnections:1\r\n");
  });
  quiet.send({ command: ["PING"] });
  assert.deepEqual(await quiet.next(), { result: "PONG" });
  await until("the client's end", async () => !/cmd=get /.test(await list()));
});
