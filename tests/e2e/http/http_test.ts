// HTTP and WebSocket on real servers: workers, passwords, ports, shutdown and recovery.
import assert from "node:assert/strict";
import { postCommand, SocketPeer } from "../../support/clients/http_client.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { until } from "../../support/polling.ts";
import { runMayfly, startServer } from "../../support/servers/server.ts";
import { answerOf, frame, send, upgrade } from "./http_setup.ts";

Deno.test("every worker serves HTTP on one port, with the same data as TCP", async () => {
  await using server = await startServer({ workers: 2 });
  using client = await connect(server.port);
  await client.command("SET", "a", "from TCP");
  const url = `http://127.0.0.1:${server.httpPort}`;
  // The kernel chooses a worker by the client's port: both are met before long.
  await using peers = new AsyncDisposableStack();
  let counts: number[] = [];
  for (let i = 0; i < 100 && !(counts[0] > 0 && counts[1] > 0); i++) {
    peers.use(await SocketPeer.open(server.httpPort));
    const { result } = await postCommand(server.httpPort, ["INFO", "clients"]) as {
      result: string;
    };
    counts = /worker0_clients:(\d+)\r\nworker1_clients:(\d+)/.exec(result)!.slice(1).map(Number);
    using socket = await Deno.connect({ hostname: "127.0.0.1", port: server.httpPort });
    await send(socket, "GET /get?key=a HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n");
    assert.match(await answerOf(socket), /\r\n\r\n\{"status":"OK","key":"a","value":"from TCP"\}$/);
    // Two connections a round might be given to the same worker for ever, where the kernel counts ports by twos.
    if (i % 3 === 0) (await Deno.connect({ hostname: "127.0.0.1", port: server.httpPort })).close();
  }
  assert.ok(counts[0] > 0 && counts[1] > 0, "all clients were given to one worker");
  await fetch(`${url}/v1/keys/b`, { method: "PUT", body: "from HTTP" }).then((each) =>
    each.body?.cancel()
  );
  assert.equal(plain(await client.command("GET", "b")), "from HTTP");
  // HEAD tells GET's length or none, never that of what it leaves out itself.
  for (const [path, expected] of [["/healthz", null], ["/", null], ["/v1/keys/b", "9"]] as const) {
    const { status, headers } = await fetch(url + path, { method: "HEAD" });
    assert.deepEqual([status, headers.get("content-length")], [200, expected], path);
  }
});

Deno.test("HTTP requires the same password as TCP, and /ws accepts it through AUTH", async () => {
  await using server = await startServer({ env: { MAYFLY_REQUIREPASS: "geheim" } });
  const url = `http://127.0.0.1:${server.httpPort}`;
  const status = async (path: string, headers: Record<string, string> = {}) => {
    const response = await fetch(`${url}${path}`, { headers });
    await response.body?.cancel();
    return response.status;
  };
  assert.equal(await status("/get?key=a"), 401);
  assert.equal(await status("/get?key=a", { authorization: "Bearer geheim" }), 200);
  assert.equal(await status("/stats", { authorization: `Basic ${btoa("default:geheim")}` }), 200);
  assert.equal(await status("/readyz"), 200);
  await using peer = await SocketPeer.open(server.httpPort);
  peer.send({ id: "a", command: ["GET", "a"] });
  assert.deepEqual(await peer.next(), { id: "a", error: "NOAUTH Authentication required." });
  peer.send({ subscribe: "stats" });
  assert.deepEqual(await peer.next(), { error: "NOAUTH Authentication required." });
  peer.send({ command: ["AUTH", "geheim"] });
  assert.deepEqual(await peer.next(), { result: "OK" });
  peer.send({ command: ["GET", "a"] });
  assert.deepEqual(await peer.next(), { result: null });
  await using known = await SocketPeer.open(server.httpPort, { authorization: "Bearer geheim" });
  known.send({ command: ["GET", "a"] });
  assert.deepEqual(await known.next(), { result: null });
  await using unknown = await SocketPeer.open(server.httpPort);
  unknown.sendRaw(`{"command":["AUTH","${"x".repeat(20_000)}"]}`);
  assert.equal(await unknown.closed(), 1009);
});

Deno.test("/ws replies to malformed messages, streams statistics, and uses the right close codes", async () => {
  await using server = await startServer({ workers: 1 });
  await using peer = await SocketPeer.open(server.httpPort);
  const wrong: [string, RegExp][] = [
    ["{", /"error":"ERR the message is not valid JSON/],
    ["{}", /"error":"ERR /],
    ['{"id":7,"command":[]}', /"id":7,"error":"ERR /],
    ['{"id":null,"command":"GET"}', /"id":null,"error":"ERR /],
    ['{"subscribe":"nosuch"}', /"error":"ERR /],
    ["null", /"error":"ERR /],
  ];
  for (const [message, expected] of wrong) {
    peer.sendRaw(message);
    assert.match(JSON.stringify(await peer.next()), expected, message);
  }
  peer.sendRaw('\ufeff{"command":["ECHO","a"]}');
  assert.deepEqual(await peer.next(), { result: "a" });
  // An id that is more than a double holds comes back digit by digit.
  const raw = new WebSocket(`ws://127.0.0.1:${server.httpPort}/ws`);
  const texts: string[] = [];
  for (const command of ['["ECHO",1234567890123456789]', "[]"]) {
    if (raw.readyState !== WebSocket.OPEN) await new Promise((resolve) => raw.onopen = resolve);
    const coming = new Promise<MessageEvent>((resolve) => raw.onmessage = resolve);
    raw.send(`{"id":9007199254740993,"command":${command}}`);
    texts.push((await coming).data);
  }
  await new Promise((resolve) => {
    raw.onclose = resolve;
    raw.close();
  });
  assert.equal(texts[0], '{"id":9007199254740993,"result":"1234567890123456789"}');
  assert.match(texts[1], /^{"id":9007199254740993,"error":"ERR /);
  peer.send({ subscribe: "stats" });
  assert.deepEqual(await peer.next(), { subscribed: "stats" });
  for (let i = 0; i < 2; i++) {
    const { stats } = await peer.next() as { stats: { total_requests: number } };
    assert.equal(typeof stats.total_requests, "number");
  }
  peer.send({ unsubscribe: "stats" });
  peer.send({ id: "last", command: ["QUIT"] });
  const last: unknown[] = [];
  while (JSON.stringify(last.at(-1)) !== '{"id":"last","result":"OK"}') {
    last.push(await peer.next());
  }
  assert.ok(last.some((message) => JSON.stringify(message) === '{"unsubscribed":"stats"}'));
  assert.equal(await peer.closed(), 1000);

  const network = async () => {
    const { result } = await postCommand(server.httpPort, ["INFO", "stats"]) as { result: string };
    return ["input", "output"].map((way) =>
      Number(new RegExp(`\\r\\ntotal_net_${way}_bytes:(\\d+)`).exec(result)![1])
    );
  };
  const before = await network();
  await using heard = await SocketPeer.open(server.httpPort);
  heard.send({ command: ["ECHO", "e".repeat(100_000)] });
  await heard.next();
  for (const [way, bytes] of (await network()).entries()) {
    const more = bytes - before[way];
    assert.ok(more > 100_000 && more < 150_000, `${more} bytes`);
  }
  heard.send({ command: ["QUIT"] });
  assert.equal(await heard.closed(), 1000);

  await using binary = await SocketPeer.open(server.httpPort);
  binary.sendRaw(Uint8Array.of(1, 2));
  assert.equal(await binary.closed(), 1003);
  await using long = await SocketPeer.open(server.httpPort);
  long.sendRaw(`"${"x".repeat(16_777_216)}"`);
  assert.equal(await long.closed(), 1009);
  await assert.rejects(SocketPeer.open(server.httpPort, { origin: "http://evil.example" }));
  await until("no client is counted", async () => {
    const info = await postCommand(server.httpPort, ["INFO", "clients"]) as { result: string };
    return info.result.includes("\r\nconnected_clients:0\r\n");
  });
});

Deno.test("/ws drops a client that does not read its replies, and serves the others", async () => {
  const flags = ["--write-timeout", "1"];
  await using server = await startServer({ workers: 1, flags });
  using client = await connect(server.port);
  await client.command("SET", "a", "x".repeat(100_000));
  using socket = await Deno.connect({ hostname: "127.0.0.1", port: server.httpPort });
  await upgrade(socket);
  const message = frame('{"command":["GET","a"]}');
  const connected = async () => {
    const info = await postCommand(server.httpPort, ["INFO", "clients"]) as { result: string };
    return Number(/connected_clients:(\d+)/.exec(info.result)![1]);
  };
  assert.equal(await connected(), 2);
  // The kernels' buffers take some MB of the replies before any waits in the server.
  for (let i = 0; i < 1000; i++) {
    try {
      await socket.write(message);
    } catch {
      break;
    }
  }
  await until("the client's end", async () => await connected() === 1);
  const stats = String(plain(await client.command("INFO", "stats")));
  assert.match(stats, /client_output_buffer_limit_disconnections:1\r\n/);
  await server.untilLogged(/WebSocket client 127\.0\.0\.1:\d+ dropped: replies of \d+/);
});

Deno.test("/ws clients count towards --max-clients", async () => {
  await using server = await startServer({ workers: 1, flags: ["--max-clients", "1"] });
  await using peer = await SocketPeer.open(server.httpPort);
  peer.send({ command: ["PING"] });
  assert.deepEqual(await peer.next(), { result: "PONG" });
  await assert.rejects(SocketPeer.open(server.httpPort));
});

Deno.test("shutdown completes requests in flight and closes /ws connections cleanly", async () => {
  await using server = await startServer({ workers: 2 });
  await using peer = await SocketPeer.open(server.httpPort);
  peer.send({ command: ["PING"] });
  await peer.next();
  assert.equal(await server.stop(), 0, server.output().stderr);
  assert.doesNotMatch(
    server.output().stderr,
    /shutdown timed out/,
    "a client of /ws held the server up",
  );
  assert.equal(await peer.closed(), 1001);
});

Deno.test("mayfly fails if the HTTP port is in use, and serves no HTTP with off", async () => {
  await using server = await startServer({ workers: 1 });
  const args = [
    "serve",
    "--persistence=off",
    "--port",
    "0",
    "--http-port",
    String(server.httpPort),
  ];
  const { code, stderr } = await runMayfly(args);
  assert.equal(code, 1);
  assert.match(stderr, /cannot listen on 127\.0\.0\.1:\d+: address in use.*--http-port/);
  await using without = await startServer({ workers: 1, flags: ["--http-port", "off"] });
  await assert.rejects(Deno.connect({ hostname: "127.0.0.1", port: without.httpPort }));
  assert.doesNotMatch(without.output().stderr, /ready: .*HTTP/);
});

const LARGE = new Uint8Array(1_000_000).map((_, i) => (i * 31 + (i >> 8)) & 255);

Deno.test("writes acknowledged over HTTP and /ws survive kill -9 under --fsync always", async () => {
  const folder = await Deno.makeTempDir();
  try {
    const flags = ["--persistence", "on", "--fsync", "always", "--data-dir", folder];
    const answered: string[] = [];
    {
      await using server = await startServer({ workers: 2, flags });
      await using peer = await SocketPeer.open(server.httpPort);
      const url = `http://127.0.0.1:${server.httpPort}`;
      await Promise.all(Array.from({ length: 20 }, async (_, i) => {
        const put = await fetch(`${url}/v1/keys/put${i}`, { method: "PUT", body: "1" });
        assert.equal(put.status, 201);
        const posted = await fetch(`${url}/put`, {
          method: "POST",
          body: JSON.stringify({ key: `posted${i}`, value: "1" }),
        });
        assert.equal((await posted.json()).status, "OK");
        answered.push(`put${i}`, `posted${i}`);
      }));
      const large = await fetch(`${url}/v1/keys/large`, { method: "PUT", body: LARGE });
      assert.equal(large.status, 201);
      // What waits for the log, what waits for all workers and what waits for nothing keep their order.
      for (let i = 0; i < 200; i++) {
        peer.send({ id: `ws${i}`, command: ["SET", `ws${i}`, "1"] });
        if (i % 50 === 7) peer.send({ id: "list", command: ["CLIENT", "LIST"] });
        if (i % 50 === 9) peer.sendRaw("{");
      }
      for (let i = 0; i < 200; i++) {
        assert.deepEqual(await peer.next(), { id: `ws${i}`, result: "OK" });
        answered.push(`ws${i}`);
        if (i % 50 === 7) assert.equal((await peer.next() as { id: string }).id, "list");
        if (i % 50 === 9) assert.match(JSON.stringify(await peer.next()), /not valid JSON/);
      }
      await server.kill();
    }
    await using again = await startServer({ workers: 2, flags });
    const { result } = await postCommand(again.httpPort, ["EXISTS", ...answered]) as {
      result: number;
    };
    assert.equal(result, answered.length);
    const large = await fetch(`http://127.0.0.1:${again.httpPort}/v1/keys/large`);
    assert.deepEqual(await large.bytes(), LARGE);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});
