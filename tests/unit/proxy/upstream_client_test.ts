// suite: long
// The proxy's HTTP client against a scripted server, and compared with `fetch`.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { brotliCompressSync, constants, gzipSync } from "node:zlib";
import { ProxyError } from "../../../src/proxy/messages/proxy_error.ts";
import type { Header } from "../../../src/proxy/messages/proxy_headers.ts";
import {
  UPSTREAM_CLOSE_MS_MAX,
  UPSTREAM_IDLE_MS_MAX,
  UPSTREAM_SILENCE_MS_MAX,
} from "../../../src/proxy/resources/proxy_limits.ts";
import { forwardProxyOf } from "../../../src/proxy/upstream/forward_proxy.ts";
import { ResponseParser } from "../../../src/proxy/upstream/response_parser.ts";
import { bindLibc } from "../../../src/runtime/libc.ts";
import { needsLinux } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import {
  chunk,
  CHUNKED,
  CONNECT_MS,
  OK,
  RawServer,
  roundTrip,
  sized,
  TestClient,
  upload,
  upstreamTest as test,
} from "../../support/proxy/raw_upstream.ts";
import fc from "../../support/seeded_fast_check.ts";

const ENCODERS = Object.entries({
  gzip: (text: string) => gzipSync(text).toString("latin1"),
  br: (text: string) =>
    brotliCompressSync(text, { params: { [constants.BROTLI_PARAM_QUALITY]: 2 } }).toString(
      "latin1",
    ),
});
const encoded = (name: string) => `${OK}content-encoding: ${name}\r\n`;
const ANSWERS = [
  OK + sized("ab"),
  OK + sized(""),
  `${OK}content-length: 2\r\na: b\r\nContent-Length: 2\r\n${sized("ab")}`,
  `${OK}content-length: 2, 2\r\n\r\nab`,
  `${OK}content-length: 2 2\r\n\r\nab`,
  `${OK}content-length: 1\r\n${sized("ab")}`,
  `${OK}content-length: -1\r\n\r\n`,
  `${OK}content-length:\r\n\r\n`,
  `${OK}content-length: ${"9".repeat(20)}\r\n\r\n`,
  `${OK}content-length: 3\r\n\r\nab`,
  `${OK}content-length: 9\r\n${CHUNKED}2 \r\nab\r\n0\r\n\r\n`,
  `${OK}transfer-encoding: chunked\r\n${sized(chunk("ab") + chunk(""))}`,
  `${OK}transfer-encoding: chunked\r\n${CHUNKED}${chunk("ab")}${chunk("")}`,
  `${OK}transfer-encoding: identity\r\n\r\nab`,
  `${OK}${CHUNKED}1;x=y\r\na\r\n1\r\nb\r\n0\r\na: trailer\r\n\r\n`,
  OK + CHUNKED + chunk("ab"),
  `${OK}${CHUNKED}x\r\n`,
  `${OK}b:\r\nA: \xe9\xc3\xa0 \r\nc: \r\na: 2\r\n\r\nab`,
  `${OK}a: \x01\r\n\r\n`,
  `${OK}a : b\r\n\r\n`,
  "\r\nHTTP/1.1 200\n\nab",
  "HTTP/1.0 200 \xe9\nb:\na: b\ncontent-length: 2\n\nab",
  `HTTP/1.0 100 Continue\r\n\r\nHTTP/1.1 103 Hints\r\na: b\r\n\r\n${OK}${sized("ab")}`,
  "HTTP/1.1 204 None\r\n\r\n",
  "HTTP/1.1 304 Same\r\ncontent-length: 5\r\n\r\n",
  `HTTP/1.1 302 Found\r\nlocation: /a\r\n${sized("ab")}`,
  `${OK}connection: upgrade\r\nupgrade: h2\r\n${sized("ab")}`,
  encoded("gzip") + sized(""),
  encoded("gzip") + sized("this is not compressed"),
  encoded("deflate") + sized("ab"),
  ...ENCODERS.map(([name, encode]) => `${encoded(name)}\r\n${encode("ab")}`),
  "junk",
  "",
];

test("requests equal those of fetch", async (server, client) => {
  const requests: [string, string, Header[]][] = [
    ["POST", "/v1/a:b?c=d", [["a", "é"], ["accept", "a/b"], ["user-agent", "u"]]],
    ["PUT", "/a\\b{é}`|^?x='\"é#f", [["via", "other"]]],
    ["GET", "", [["range", "bytes=1-"]]],
    ["HEAD", "?", []],
    ["DELETE", "//a.b", [["a", "x".repeat(70_000)]]],
  ];
  const answer = async () => {
    const { peer, input } = await server.next();
    peer.end(`${OK}connection: close\r\n\r\n`);
    // The position of Content-Length among the headers has no meaning.
    return input.replace(/(content-length: \d+\r\n)(.*)/s, "$2$1");
  };
  for (const [method, path, headers] of requests) {
    const url = server.url + path, body = /GET|HEAD/.test(method) ? null : new Uint8Array();
    const fetched = fetch(url, {
      method,
      body,
      headers: [...headers, ["via", client.upstream.via]],
    });
    const expected = await answer();
    await (await fetched).bytes();
    client.send({ method, url, headers });
    assert.equal(await answer(), expected);
  }
  assert.match(await client.send({ method: "TRACE" }).result, /^502 .*Method is forbidden/);
  assert.match(await client.send({ headers: [["a", "\u010ab: c"]] }).result, /^502 .*header/);
});

test("answers are accepted and refused as by fetch", async (server, client) => {
  using http = Deno.createHttpClient({ poolMaxIdlePerHost: 0 });
  const large = [400_000, 2_000_000].map((length) => `${OK}a: ${"x".repeat(length)}\r\n\r\n`);
  for (const text of [...ANSWERS, ...large, `${OK}${"a: b\r\n".repeat(300)}\r\n`]) {
    const expected = fetch(server.url, { client: http, redirect: "manual" })
      .then(async (r) => [r.status, r.headers.get("a"), await r.text()]).catch(() => null);
    (await server.next()).peer.end(text);
    const call = client.send({ isUnrepeatable: true });
    (await server.next()).peer.end(text);
    const result = await call.result, header = new Map(call.head?.headers).get("a") ?? null;
    const actual = result.startsWith("502") ? null : [call.head!.status, header, result];
    assert.deepEqual(actual, await expected, JSON.stringify([text.slice(0, 200), result]));
  }
});

Deno.test("ResponseParser gives the same result for any split of a mutated answer", () => {
  const parse = (bytes: Uint8Array, step: number) => {
    const parser = new ResponseParser(), body: number[] = [];
    parser.begin("GET");
    for (let at = 0; at < bytes.length && !parser.isComplete && !parser.error; at += step) {
      body.push(...parser.parse(bytes.subarray(at, at + step)));
    }
    parser.free();
    return [parser.head, body, parser.isComplete, parser.error === null];
  };
  const edit = fc.tuple(fc.nat(90), fc.nat(2), fc.constantFrom("", ..."\r\n\t\0 ,:;2a"));
  const edits = fc.array(edit, { maxLength: 3 });
  fc.assert(
    fc.property(fc.constantFrom(...ANSWERS), edits, fc.nat(9), (text, edits, step) => {
      for (const [at, count, added] of edits) {
        text = text.slice(0, at) + added + text.slice(at + count);
      }
      const bytes = Buffer.from(text, "latin1");
      assert.deepEqual(parse(bytes, step + 1), parse(bytes, Infinity));
    }),
    { numRuns: 20_000 },
  );
});

test("a connection is reused only after a clean exchange", async (server, client) => {
  const cases = fc.record({
    fault: fc.constantFrom("none", "surplus", "idle surplus", "cancel", "cut", "close"),
    // Some answers end exactly where a buffer does.
    totalBytes: fc.oneof(fc.constantFrom(8192, 8192 + 65_536), fc.integer({ min: 200, max: 9000 })),
    isChunked: fc.boolean(),
    split: fc.nat(),
    surplus: fc.constantFrom("\r\n", "H", OK + sized("wrong")),
  });
  await fc.assert(
    fc.asyncProperty(cases, async ({ fault, totalBytes, isChunked, split, surplus }) => {
      const call = client.send(), { peer } = await server.next(), body = `answer ${split}`;
      const rest = (fault === "close" ? "\r\nconnection: close\r\n" : "\r\n") +
        (isChunked ? CHUNKED + chunk(body) + chunk("") : sized(body));
      const text = `${OK}a: `.padEnd(totalBytes - rest.length, "x") + rest;
      const at = text.length - 1 - split % (text.length - 1);
      peer.write(text.slice(0, at));
      if (split % 2 === 0) await sleep(1);
      if (fault === "cancel") call.exchange.cancel();
      if (fault === "cut") peer.end();
      else peer.write(text.slice(at) + (fault === "surplus" ? surplus : ""));
      if (fault === "cut") assert.match(await call.result, /^502/);
      else if (fault !== "cancel") assert.equal(await call.result, body);
      if (fault === "none") await nextTurn();
      if (fault === "idle surplus") await peer.write(surplus).then(() => peer.closed());
      assert.equal(await roundTrip(server, client) === peer, fault === "none");
      if (fault === "close") client.advance(UPSTREAM_CLOSE_MS_MAX);
      if (fault !== "none") await peer.closed();
      assert.equal(call.hasEnded, fault !== "cancel");
    }),
    { numRuns: 400, endOnFailure: true },
  );
});

test("an early answer is passed on, and its connection is closed", async (server, client) => {
  server.listener.on("connection", (socket) => socket.pause().write(OK + sized("early")));
  const endless = { read: () => Promise.resolve(new Uint8Array(100_000)), close() {} };
  for (const body of [new Uint8Array(32 << 20), endless]) {
    assert.equal(await client.send({}, body).result, "early");
    await nextTurn();
    assert.equal(client.upstream.socketCount, 0);
  }
});

test("HEAD keeps its length, and a protocol switch fails", async (server, client) => {
  const call = client.send({ method: "HEAD" });
  (await server.next()).peer.write(`${OK}content-length: 5\r\n\r\n`);
  assert.deepEqual([await call.result, call.head!.headers], ["", [["content-length", "5"]]]);
  const switched = client.send();
  (await server.next()).peer.write("HTTP/1.1 101 \r\nconnection: upgrade\r\nupgrade: a\r\n\r\n");
  assert.equal(await switched.result, "502 the upstream sent the status 101");
});

test("a streamed upload is chunked, and a failed one gets no end", async (server, client) => {
  const long = "x".repeat(70_000);
  client.send({}, upload("a", "", long));
  const { input } = await server.next("\n0\r\n\r\n");
  assert.ok(input.endsWith(CHUNKED + chunk("a") + chunk(long) + chunk("")));
  const failed = client.send({}, upload("b", new ProxyError("uploadTimeout", "late")));
  assert.equal(await failed.result, "408 late");
  const peer = await until("a connection", () => server.peers[1]);
  await peer.closed();
  assert.ok(peer.input.endsWith(chunk("b")));
  assert.deepEqual(client.failures, []);
});

test("the chunks of a read are joined, and end the wait in all workers", async (server, client) => {
  using other = new TestClient(server.url, client.awaited);
  const call = client.send(), { peer } = await server.next();
  peer.write(OK + CHUNKED);
  await until("the head", () => call.head);
  assert.ok(other.upstream.isAwaited(`${server.url}/a`));
  assert.ok(!other.upstream.isAwaited("http://other.invalid/a"));
  peer.write(chunk("token").repeat(500));
  assert.equal(await until("data", () => call.pieces[0]), "token".repeat(500));
  assert.ok(!other.upstream.isAwaited(server.url));
  call.exchange.cancel();
});

test("a paused answer is neither read nor decompressed", async (server, client) => {
  const noise = createHash("shake256", { outputLength: 200_000 }).digest("hex");
  const body = "x".repeat(8 << 20) + noise;
  for (const [name, encode] of [...ENCODERS, ["identity", String] as const]) {
    const call = client.send();
    call.exchange.pause();
    (await server.next()).peer.write(encoded(name) + sized(encode(body)));
    await sleep(50);
    assert.ok(call.pieces.join("").length <= 65_536);
    call.exchange.resume();
    assert.ok(await call.result === body);
    assert.ok(call.pieces.every(({ length }) => length <= 256 * 1024), name);
    await nextTurn();
  }
  assert.equal(server.peers.length, 1);
});

test("a compressed body fails wherever it is truncated", async (server, client) => {
  const body = "data: one, two, three\n\n".repeat(9);
  for (const [name, encode] of ENCODERS) {
    for (let text = encode(body), length = 0; length <= text.length; length++) {
      const call = client.send();
      (await server.next()).peer.end(`${encoded(name)}\r\n${text.slice(0, length)}`);
      assert.match(await call.result, length < text.length ? /^502/ : /^data/, `${name} ${length}`);
      assert.ok(body.startsWith(call.pieces.join("")));
    }
  }
});

test("silent and idle connections end by the sweep's clock", async (server, client) => {
  for (const hasHead of [false, true]) {
    const call = client.send(), { peer } = await server.next();
    if (hasHead) await peer.write(OK + CHUNKED).then(() => until("the head", () => call.head));
    client.advance(UPSTREAM_SILENCE_MS_MAX);
    assert.match(await call.result, /^504 .* has sent nothing/);
  }
  for (const silentMs of [9999, 10_000]) {
    const call = client.send();
    await server.next();
    client.advance(silentMs);
    call.exchange.cancel();
  }
  assert.deepEqual(client.failures, ["timeout", "timeout", "timeout"]);
  const peer = await roundTrip(server, client);
  assert.deepEqual([client.upstream.runningCount, client.upstream.socketCount], [0, 1]);
  client.advance(UPSTREAM_IDLE_MS_MAX);
  await peer.closed();
});

test("closeIdle() closes one connection at a time, the oldest first", async (server, client) => {
  const exchanges = [];
  for (let i = 0; i < 3; i++) exchanges.push({ call: client.send(), ...await server.next() });
  for (const { call, peer } of exchanges) {
    await peer.write(OK + sized("ab"));
    await call.result;
    await nextTurn();
  }
  for (const { peer } of exchanges) {
    assert.ok(client.upstream.closeIdle());
    await peer.closed();
  }
  assert.ok(!client.upstream.closeIdle());
});

test("the connect timeout covers a lookup that never ends", async (_, client) => {
  const { connect } = Deno;
  Object.assign(Deno, { connect: () => new Promise(() => {}) });
  const call = client.send();
  Object.assign(Deno, { connect });
  client.advance(CONNECT_MS - 1);
  await nextTurn();
  assert.ok(!call.hasEnded);
  client.advance(1);
  assert.match(await call.result, /^504 .* accepted no connection/);
  assert.deepEqual(client.failures, ["connect"]);
});

Deno.test("a handshake that times out frees its socket", needsLinux("the C library"), async () => {
  assert.equal(bindLibc(), null);
  using server = await new RawServer().listen("https://127.0.0.1");
  using client = new TestClient(server.url);
  const call = client.send(), { peer } = await server.next("http/1.1");
  client.advance(CONNECT_MS);
  assert.match(await call.result, /^504/);
  await peer.closed();
});

test("a sink's exception fails its exchange, and stop() fails all", async (server, client) => {
  const call = client.send();
  call.onData = () => assert.fail();
  (await server.next()).peer.write(OK + sized("ab"));
  assert.deepEqual([await call.result, client.errors.splice(0).length], ["500 see the log", 1]);
  const running = client.send();
  client.upstream.stop();
  assert.ok(!running.hasEnded);
  for (const { result } of [running, client.send()]) assert.match(await result, /^503/);
});

Deno.test("a server is reached by name, and by an IPv6 address", async () => {
  const hasIpv6 = Deno.networkInterfaces().some(({ address }) => address === "::1");
  for (const origin of ["http://localhost", ...hasIpv6 ? ["http://[::1]"] : []]) {
    using server = await new RawServer().listen(origin);
    using client = new TestClient(server.url);
    await roundTrip(server, client);
  }
});

Deno.test("forwardProxyOf() follows NO_PROXY", () => {
  const env = { HTTP_PROXY: "p:1", NO_PROXY: "a.test, .b.test,10.0.0.0/8,::1,11.0.0.1/99," };
  const before = Deno.env.toObject();
  for (const [name, value] of Object.entries(env)) Deno.env.set(name, value);
  const exempt = ["a.test", "x.a.test", "b.test", "10.1.2.3", "[::1]"];
  const direct = [...exempt, "xa.test", "c.test.", "11.0.0.1", "[::2]"]
    .filter((host) => forwardProxyOf(new URL(`http://${host}:80`)) === "");
  for (const name in env) name in before ? Deno.env.set(name, before[name]) : Deno.env.delete(name);
  assert.deepEqual(direct, exempt);
});
