// suite: long
// What the runtime's HTTP server does for the API: framing, pipelining, HTTP/2, and clients that leave.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect as connectHttp2, constants, type OutgoingHttpHeaders } from "node:http2";
import { connect as connectTcp } from "node:net";
import { buffer } from "node:stream/consumers";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { needsNodeRuntime } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { Peer } from "../../support/proxy/raw_upstream.ts";
import { startServer } from "../../support/servers/server.ts";
import { infoNumber } from "../../support/servers/server_numbers.ts";

const HOST = "Host: localhost\r\n";
const JSON_TYPE = "application/json";
const VALUE_BYTES_MAX = 8 * 2 ** 20;
const FLAGS = ["--max-value-bytes", `${VALUE_BYTES_MAX}`];

function post(...command: string[]): string {
  const body = JSON.stringify(command);
  return `POST /v1/command HTTP/1.1\r\n${HOST}Content-Type: ${JSON_TYPE}\r\n` +
    `Content-Length: ${body.length}\r\n\r\n${body}`;
}

Deno.test("HTTP/1", async (t) => {
  await using server = await startServer({ workers: 1, flags: FLAGS });
  using client = await connect(server.port);
  using peers = new DisposableStack();
  const open = (): Peer =>
    peers.adopt(new Peer(connectTcp(server.httpPort, "127.0.0.1")), (it) => it.socket.destroy());
  const ask = async (request: string, end: RegExp = /\r\n\r\n/): Promise<Peer> => {
    const peer = open();
    await peer.write(request);
    await until("a response", () => end.test(peer.input));
    return peer;
  };
  const blocked = (count: number): Promise<unknown> =>
    until("blocked clients", async () => await infoNumber(client, "blocked_clients") === count);

  await t.step("runs pipelined requests in order, behind one that blocks", async () => {
    const peer = open();
    await peer.write(post("BLPOP", "list", "0") + post("INCR", "count").repeat(2000));
    await blocked(1);
    assert.equal(await client.command("EXISTS", "count").then(plain), 0);
    await client.command("RPUSH", "list", "a");
    await until("the last response", () => peer.input.endsWith('{"result":2000}'));
    const counts = [...peer.input.matchAll(/"result":(\d+)/g)].map(([, count]) => Number(count));
    assert.deepEqual(counts, Array.from({ length: 2000 }, (_, i) => i + 1));
  });

  await t.step("ends the wait of a client that leaves", async () => {
    const peer = open();
    await peer.write(post("BLPOP", "list", "0"));
    await blocked(1);
    peer.socket.destroy();
    await blocked(0);
  });

  await t.step("takes unescaped UTF-8 in a target, as curl sends it", async () => {
    await client.command("SET", "café", "crema");
    const peer = open();
    for (const [i, target] of ["/get?key=café", "/v1/keys/café", "/get?key=café"].entries()) {
      await peer.write(Buffer.from(`GET ${target} HTTP/1.1\r\n${HOST}\r\n`).toString("latin1"));
      await until(
        "a response",
        () => /HTTP\/1.1 4/.test(peer.input) || peer.input.split("crema").length === i + 2,
      );
      assert.doesNotMatch(peer.input, /HTTP\/1.1 4/);
    }
  });

  await t.step("reads a JSON body that arrives with its head, or later", async () => {
    const cases: [string, RegExp][] = [
      ["\xc3\xa9", /"result":"\xc3\xa9"/],
      ["\xff", /not valid UTF-8/],
    ];
    for (const [bytes, expected] of cases) {
      const request = post("ECHO", bytes);
      for (const laterBytes of [0, 3]) {
        const peer = open();
        await peer.write(request.slice(0, request.length - laterBytes));
        await client.command("PING");
        await peer.write(request.slice(request.length - laterBytes));
        await until("a response", () => peer.input.endsWith("}"));
        assert.match(peer.input, expected);
      }
    }
  });

  await t.step("takes a head of 60 KB, and refuses a longer or invalid one", async () => {
    const get = (lines: string): string => `GET /healthz HTTP/1.1\r\n${HOST}${lines}\r\n`;
    assert.match((await ask(get(`A: ${"a".repeat(60_000)}\r\n`))).input, /^HTTP\/1.1 200 /);
    const invalid = [
      get(`A: ${"a".repeat(66_000)}\r\n`),
      get("A: a\r\n".repeat(200)),
      get(HOST),
      get("Content-Length: -1\r\n"),
      "hello\r\n\r\n",
    ];
    for (const request of invalid) {
      const peer = await ask(request);
      assert.match(peer.input, /^HTTP\/1.1 4(?:00|31) /, request.slice(0, 60));
      await peer.closed();
    }
  });

  await t.step("answers unusual requests", async () => {
    const cases: [string, RegExp][] = [
      ["GET /healthz HTTP/1.0\r\n\r\n", / 200 /],
      [`GET http://localhost/healthz HTTP/1.1\r\n${HOST}\r\n`, / 200 /],
      [`GET /healthz HTTP/1.1\r\n${HOST}Connection: Upgrade\r\nUpgrade: h2c\r\n\r\n`, / 200 /],
      [`GET /healthz HTTP/1.1\r\n${HOST}Expect: more\r\n\r\n`, / 200 /],
      [`TRACE /healthz HTTP/1.1\r\n${HOST}\r\n`, / 405 /],
      [`OPTIONS * HTTP/1.1\r\n${HOST}\r\n`, / 404 /],
      [`CONNECT localhost:1 HTTP/1.1\r\n${HOST}\r\n`, / 40\d /],
      [
        `PUT /v1/keys/a HTTP/1.1\r\n${HOST}Expect: 100-continue\r\nContent-Length: 1\r\n\r\n`,
        / 100 /,
      ],
    ];
    for (const [request, status] of cases) {
      assert.match((await ask(request)).input, status, request);
    }
  });

  await t.step("leaves the dots in a key as they are", async () => {
    await ask(`PUT /v1/keys/a/../%C3%A9 HTTP/1.1\r\n${HOST}Content-Length: 1\r\n\r\nv`);
    assert.equal(await client.command("EXISTS", "a/../é").then(plain), 1);
  });

  await t.step("keeps the connection after it refuses a short body", async () => {
    const refused = `PUT /v1/none HTTP/1.1\r\n${HOST}Content-Length: 1\r\n\r\nv`;
    await ask(refused + post("PING"), / 404 [^]*PONG/);
  });

  await t.step("refuses a long body without a reset", async () => {
    const peer = open();
    const length = 2 * VALUE_BYTES_MAX;
    // Such a client reads only after it has sent everything.
    peer.socket.pause();
    await peer.write(`PUT /v1/keys/a HTTP/1.1\r\n${HOST}Content-Length: ${length}\r\n\r\n`);
    assert.ifError(await peer.write("a".repeat(length)));
    peer.socket.resume();
    await until("the refusal", () => peer.input.startsWith("HTTP/1.1 413 "));
  });
  assert.doesNotMatch(server.output().stderr, /WARNING|ERROR/);
});

Deno.test("HTTP/2 with prior knowledge", async (t) => {
  await using server = await startServer({ workers: 1, flags: FLAGS });
  using client = await connect(server.port);
  using stack = new DisposableStack();
  const session = connectHttp2(`http://127.0.0.1:${server.httpPort}`).on("error", () => {});
  stack.defer(() => session.destroy());
  const open = (method: string, path: string, headers: OutgoingHttpHeaders = {}) =>
    session.request({ ":method": method, ":path": path, ...headers }).on("error", () => {});
  const ask = async (method: string, path: string, body?: Uint8Array) => {
    const stream = open(method, path);
    const [headers] = await once(body === undefined ? stream : stream.end(body), "response");
    return { status: headers[":status"], headers, body: await buffer(stream) };
  };
  const counted = (name: string, isWanted: (count: number) => boolean): Promise<number> =>
    until(name, () => infoNumber(client, name), isWanted);

  await t.step("stores and returns values of all sizes at once", async () => {
    await Promise.all([0, 1, 70_000, 5_000_000].map(async (length) => {
      const value = randomBytes(length);
      const path = `/v1/keys/${length}`;
      assert.equal((await ask("PUT", path, value)).status, 201);
      assert.ok((await ask("GET", path)).body.equals(value));
      assert.equal((await ask("HEAD", path)).headers["content-length"], `${length}`);
    }));
  });

  await t.step("stores nothing of an upload that is reset before its declared end", async () => {
    for (const lengthBytes of [10, 100_000, 5_000_000]) {
      const before = await infoNumber(client, "total_net_input_bytes");
      const leaving = new AbortController();
      const headers = { ":method": "PUT", ":path": "/v1/keys/cut", "content-length": lengthBytes };
      session.request(headers, { signal: leaving.signal }).on("error", () => {})
        .write(randomBytes(lengthBytes / 2));
      await counted("total_net_input_bytes", (bytes) => bytes >= before + lengthBytes / 2);
      assert.equal((await ask("GET", "/healthz")).status, 200);
      leaving.abort();
      assert.equal((await ask("GET", "/healthz")).status, 200);
      assert.equal((await ask("GET", "/v1/keys/cut")).status, 404, `${lengthBytes} bytes`);
    }
  });

  await t.step("ends the wait of a request that is reset", async () => {
    const stream = open("POST", "/v1/command", { "content-type": JSON_TYPE });
    stream.end('["BLPOP","list",0]');
    await counted("blocked_clients", (count) => count === 1);
    stream.close(constants.NGHTTP2_CANCEL);
    await counted("blocked_clients", (count) => count === 0);
  });

  await t.step("frees the streams whose bodies it refuses", async () => {
    for (let i = 0; i < 250; i++) {
      assert.equal((await ask("PUT", "/v1/none", new Uint8Array(20_000))).status, 404);
    }
  });
  assert.doesNotMatch(server.output().stderr, /WARNING|ERROR/);
});

Deno.test(
  "on Node.js, a response that precedes the end of its request announces the close",
  needsNodeRuntime(),
  async () => {
    await using server = await startServer({ workers: 1, runtime: "node" });
    using stack = new DisposableStack();
    const peer = new Peer(connectTcp(server.httpPort, "127.0.0.1"));
    stack.defer(() => peer.socket.destroy());
    await peer.write(`PUT /v1/none HTTP/1.1\r\n${HOST}Content-Length: 2\r\n\r\na`);
    await until("a response", () => peer.input.includes("\r\n\r\n"));
    assert.match(peer.input, /^HTTP\/1.1 404 .*^connection: close\r$/ims);
  },
);
