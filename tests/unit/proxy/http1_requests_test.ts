// How the proxy's HTTP/1 connections receive requests: framing, limits, deadlines and departures.
import assert from "node:assert/strict";
import { HTTP_STALL_MS_MAX } from "../../../src/limits.ts";
import {
  CLIENT_IDLE_MS_MAX,
  REQUEST_HEAD_BYTES_MAX,
  REQUEST_HEAD_MS_MAX,
  REQUEST_HEADERS_MAX,
} from "../../../src/proxy/resources/proxy_limits.ts";
import type { ProxyAnswer } from "../../../src/proxy/messages/answer_source.ts";
import { until } from "../../support/polling.ts";
import { chunk, CHUNKED, sized } from "../../support/proxy/raw_upstream.ts";
import {
  frontTest as test,
  GET,
  POST,
  streamOf,
  textOf,
} from "../../support/proxy/scripted_front.ts";

const END = chunk("");
const UPGRADE = "connection: Upgrade, HTTP2-Settings\r\nupgrade: h2c\r\nhttp2-settings: AA\r\n";
const never = (): Promise<ProxyAnswer> => new Promise(() => {});

test("a doubtful request gets 400, and nothing after it is served", async (front) => {
  const cases: [string, RegExp][] = [
    [`${POST}content-length: 5\r\n${CHUNKED}${END}`, /Content-Length/],
    [`${POST}transfer-encoding: chunked\r\n${sized(END)}`, /Content-Length/],
    [`${POST}content-length: 1\r\n${sized("a")}`, /Duplicate Content-Length/],
    ...["+1", "-1", "1, 1", "0x1", "1 1", "", "9".repeat(17), "9".repeat(30)]
      .map((it): [string, RegExp] => [`${POST}content-length: ${it}\r\n\r\na`, /Content-Length/]),
    ...["identity", "gzip, chunked", "chunked, gzip", "xchunked", "", "chunked\t"].flatMap((it) =>
      ["", UPGRADE].map((more): [string, RegExp] => [
        `${POST}${more}transfer-encoding: ${it}\r\n\r\n`,
        /Transfer-Encoding|chunk size/,
      ])
    ),
    [`${POST}transfer-encoding: chunked\r\n${CHUNKED}${END}`, /Transfer-Encoding/],
    [`POST / HTTP/1.0\r\nconnection: keep-alive\r\n${CHUNKED}${END}`, /needs HTTP\/1.1/],
    [`${POST}content-length : 1\r\n\r\na`, /header/],
    [`${POST}a: b\r\n content-length: 1\r\n\r\na`, /whitespace/],
    [`${POST}a:\r\n content-length: 1\r\n\r\n`, /header value/],
    [`${POST}a: b\ncontent-length: 1\r\n\r\na`, /CR/],
    [`${POST}a: \0\r\n\r\n`, /header value/],
    [`${POST}${CHUNKED}1\r\nab\r\n${END}`, /chunk/],
    [`${POST}${CHUNKED}1;a\nb\r\n${END}`, /chunk/],
    [`${POST}${CHUNKED}${"f".repeat(17)}\r\n`, /Chunk size/],
    [`${GET}host: b\r\n\r\n`, /Host/],
    ["GET / HTTP/1.1\r\nhost: localhost/api/delete?\r\n\r\n", /Host/],
    [`CONNECT a:1 HTTP/1.1\r\n${sized("a")}`, /base URL/],
    ["GET /\xff HTTP/1.1\r\n\r\n", /UTF-8/],
    ["GET /\r\n\r\n", /neither HTTP/],
    ["GET / RTSP/1.0\r\n\r\n", /neither HTTP/],
    ...["Get", "pOST", "put", "pUT", "head"].map((
      it,
    ): [string, RegExp] => [`${it} / HTTP/1.1\r\n\r\n`, /method/]),
    ...[
      "POST / HTTP/1.1\nhost: a\n\n",
      `${POST}\n`,
      "GET / HTTP/1.1\nhost: a\r\n\r\n",
      "GET / HTTP/1.1\nhost: a\n\r\n",
      `${GET}a: b\nc: d\r\n\r\n`,
      `${GET}a: b\n\n`,
      `${GET}content-length: 0\r\n\n`,
      `GET / HTTP/1.1\ntransfer-encoding: chunked\n\n${END}`,
      "GET / HTTP/1.1\na:\n b\n\n",
    ].map((it): [string, RegExp] => [it, /CR|header/]),
    ["\x16\x03\x01", /method/],
  ];
  for (const [request, cause] of cases) {
    const text = `${request}${GET}\r\n`;
    for (const pieces of [[text], [...text]]) {
      const { statuses, hasEnded, output } = await front.connect(...pieces);
      assert.deepEqual([statuses, hasEnded, front.echoed], [[400], true, []], request);
      assert.match(output, /connection: close/);
      assert.match(JSON.parse(output.split("\r\n\r\n")[1]).error.message, cause, request);
    }
  }
});

test("a health check may end its lines with LF, and then ends its connection", async (front) => {
  for (const request of [`${GET}\n`, "HEAD / HTTP/1.1\nhost: a\n\n", "get / HTTP/1.0\n\n"]) {
    const text = `${request}${GET}\r\n`;
    for (const pieces of [[text], [...text]]) {
      const { statuses, hasEnded } = await front.connect(...pieces);
      assert.deepEqual([statuses, hasEnded], [[200], true], request);
    }
  }
  assert.deepEqual((await front.connect(`${GET}\r\n${POST}\n`)).statuses, [200, 400]);
  const chunked = await front.connect(`${GET}${CHUNKED}0\n\n${GET}\r\n`);
  assert.deepEqual([chunked.statuses.length, chunked.hasEnded], [1, true]);
});

test("get and post reach the service in upper case", async (front) => {
  const text = `get /get HTTP/1.1\r\nhost: a\r\n\r\npost /post HTTP/1.1\r\nhost: a\r\n${
    sized("b")
  }`;
  for (const pieces of [[text], [...text]]) {
    await front.connect(...pieces);
    assert.deepEqual(front.echoed.splice(0), [
      { method: "GET", url: "http://a/get", forwarded: [], body: "" },
      { method: "POST", url: "http://a/post", forwarded: [], body: "b" },
    ]);
  }
});

test("an offer of h2c is answered over HTTP/1.1, and the connection goes on", async (front) => {
  const bodies = [sized("a"), CHUNKED + chunk("b") + END, "\r\n"];
  const socket = await front.connect(bodies.map((body) => POST + UPGRADE + body).join(""));
  const expected = { method: "POST", url: "http://a/", forwarded: [] };
  assert.deepEqual(front.echoed, ["a", "b", ""].map((body) => ({ ...expected, body })));
  await socket.feed("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
  assert.deepEqual(socket.statuses, [200, 200, 200, 400]);
});

test("a head is reused only if nothing but its length differs", async (front) => {
  const request = (before: string, length: string, after: string) =>
    `${POST}a: ${before}\r\ncontent-length: ${length}\r\nb: ${after}\r\n\r\n` +
    "x".repeat(parseInt(length));
  await front.connect(
    request("1", "1", "1"),
    request("1", "10", "1"),
    request("2", "10", "1"),
    request("2", "10", "2"),
    request("2", "3\r\nc: 3", "2"),
  );
  const heads = front.exchanges.map(({ head }) => head);
  assert.deepEqual(
    heads.map(({ forwarded, lengthBytes }) => `${forwarded.flat().join("")} ${lengthBytes}`),
    ["a1b1 1", "a1b1 10", "a2b1 10", "a2b2 10", "a2b2c3 3"],
  );
  assert.equal(heads[0].forwarded, heads[1].forwarded);
});

test("a head may reach its limits, but not exceed them", async (front) => {
  const padded = (bytes: number) => `${GET}a: `.padEnd(bytes - 4, "x") + "\r\n\r\n";
  const cases: [string, number][] = [
    [padded(REQUEST_HEAD_BYTES_MAX), 200],
    [padded(REQUEST_HEAD_BYTES_MAX + 1), 431],
    [`${GET}a:${" ".repeat(REQUEST_HEAD_BYTES_MAX)}`, 431],
    [`GET /${"x".repeat(REQUEST_HEAD_BYTES_MAX)}`, 414],
    [`${GET}${"a:\r\n".repeat(REQUEST_HEADERS_MAX - 1)}\r\n`, 200],
    [`${GET}${"a:\r\n".repeat(REQUEST_HEADERS_MAX)}\r\n`, 431],
  ];
  for (const [request, status] of cases) {
    const { statuses, hasEnded } = await front.connect(request);
    assert.deepEqual([statuses, hasEnded], [[status], status !== 200]);
  }
});

test("a slow head or a stalled body gets 408, even if other bytes arrive", async (front) => {
  const cases = [
    [`${GET}a: `, REQUEST_HEAD_MS_MAX],
    [`${POST}content-length: 9\r\n\r\na`, HTTP_STALL_MS_MAX, ""],
    [`${POST}${CHUNKED}1;extension`, HTTP_STALL_MS_MAX],
    [`${POST}${CHUNKED}0\r\ntrailer`, HTTP_STALL_MS_MAX],
  ] as const;
  for (const [start, durationMs, more = "x"] of cases) {
    const socket = await front.connect();
    await front.advance(10 * durationMs);
    await socket.feed(start);
    await front.advance(durationMs);
    assert.deepEqual((await socket.feed(more)).statuses, []);
    await front.advance(1);
    assert.deepEqual([socket.statuses, socket.hasEnded], [[408], true]);
  }
});

test("neither a steady upload nor a slow model has a deadline", async (front) => {
  const socket = await front.connect(`${POST}content-length: 6\r\n\r\n`);
  for (let i = 0; i < 5; i++) {
    await front.advance(HTTP_STALL_MS_MAX);
    await socket.feed("a");
  }
  front.behave = never;
  await socket.feed(`a${GET}\r\n${GET}`);
  await front.advance(2 * CLIENT_IDLE_MS_MAX);
  assert.deepEqual([socket.statuses, socket.hasEnded], [[200], false]);
});

test("an idle connection is closed silently, and sooner if descriptors are short", async (front) => {
  const idle = await front.connect(`${POST}${sized("a")}\r\n`);
  await front.advance(CLIENT_IDLE_MS_MAX);
  assert.equal(idle.isClosed, false);
  await front.advance(1);
  assert.deepEqual([idle.statuses, idle.isClosed], [[200], true]);
  const silent = await front.connect();
  front.server.closeIdleConnections();
  assert.match((await front.connect(`${GET}\r\n`)).output, /connection: close/);
  await front.advance(11_000);
  assert.deepEqual([silent.output, silent.isClosed], ["", true]);
});

test("a body is not read before the service wants it, and a refused one is dropped", async (front) => {
  const head = `${POST}expect: 100-continue\r\ncontent-length: 100000\r\n\r\n`;
  const body = `${GET}\r\n`.padEnd(100_000);
  const admitted = await front.connect(head);
  assert.deepEqual(admitted.statuses, [100]);
  assert.deepEqual((await admitted.feed(body)).statuses, [100, 200]);
  const refusal = Promise.withResolvers<ProxyAnswer>();
  front.behave = () => refusal.promise;
  const refused = await front.connect(head, body);
  assert.deepEqual([refused.output, refused.unread], ["", [body]]);
  refusal.resolve({ status: 401, headers: [], body: [] });
  const { statuses, unread, hasEnded, isClosed } = await refused.feed();
  assert.deepEqual([statuses, unread, hasEnded, isClosed], [[100, 401], [], true, false]);
  assert.equal(front.exchanges.length, 2);
  const waiting = await front.connect(head);
  assert.deepEqual(waiting.statuses, [100]);
  await until("the refusal, even without a body", () => waiting.statuses.includes(401));
});

test("a streamed body is read at its consumer's pace, also during the response", async (front) => {
  front.behave = never;
  const socket = await front.connect(POST + CHUNKED, chunk("a"), chunk("b"), END);
  const [client] = front.exchanges;
  const body = client.streamBody();
  assert.equal(textOf((await body.read())!), "a");
  client.respond({ status: 200, headers: [], body: streamOf("early") }, () => {});
  assert.deepEqual((await socket.feed()).unread, [chunk("b"), END]);
  assert.equal(textOf((await body.read())!), "b");
  assert.equal(await body.read(), null);
});

test("pipelined requests wait for their turn, in bounded memory", async (front) => {
  const first = Promise.withResolvers<void>();
  front.behave = (client) => front.echo(client).finally(() => first.promise);
  const bodies = Array.from({ length: 3000 }, (_, i) => `<${i}>`);
  const text = bodies.map((body) => POST + sized(body)).join("");
  const socket = await front.connect(text);
  assert.equal(front.exchanges.length, 1);
  assert.ok(text.length - socket.unread[0]!.length < 1.1 * REQUEST_HEAD_BYTES_MAX);
  first.resolve();
  assert.deepEqual((await socket.feed(null)).output.match(/<\d+>/g), bodies);
  await until("the connection closes", () => socket.isClosed);
});

test("a client is seen to leave, however its request has arrived", async (front) => {
  front.behave = (client) => front.echo(client).then(never);
  const requests = [
    [POST + sized("a")],
    [...POST + sized("a")],
    [POST + CHUNKED, chunk("a"), END],
    [`${GET}content-length: 1\r\n\r\n`, "a"],
    [`${GET}\r\n`, POST + sized("a".repeat(10_000))],
  ];
  for (const pieces of requests) {
    for (const isReset of [false, true]) {
      const socket = await front.connect(...pieces);
      const client = front.exchanges.at(-1)!;
      assert.equal(client.hasLeft, false);
      if (isReset) socket.close();
      else await socket.feed(null);
      await until("the departure", () => client.hasLeft);
    }
  }
});
