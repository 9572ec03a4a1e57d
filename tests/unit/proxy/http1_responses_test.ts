// How the proxy's HTTP/1 connections send responses.
import assert from "node:assert/strict";
import { HTTP_STALL_MS_MAX } from "../../../src/limits.ts";
import type { Header } from "../../../src/proxy/messages/proxy_headers.ts";
import { UNREAD_MS_MAX } from "../../../src/proxy/resources/proxy_limits.ts";
import type { ProxyAnswer } from "../../../src/proxy/messages/answer_source.ts";
import {
  budget,
  bytesOf,
  frontTest as test,
  GET,
  streamOf,
} from "../../support/proxy/scripted_front.ts";

const OLD = "GET / HTTP/1.0\r\nconnection: keep-alive\r\n";
const HEAD = "HEAD / HTTP/1.1\r\n";
const THREE: Header = ["content-length", "3"];
const AB = [bytesOf("a"), bytesOf("b")];
const ok = (body: ProxyAnswer["body"], ...headers: Header[]) => ({ status: 200, headers, body });

test("a response has its own framing, and what is ready leaves in one write", async (front) => {
  // "|" is the end of a line, and "$" that of the connection.
  const cases: [string, ProxyAnswer, string][] = [
    [GET, ok(AB, THREE, ["transfer-encoding", "chunked"]), "200 OK|content-length: 2||ab"],
    [GET, ok(streamOf("a", "", "b", "end")), "200 OK|transfer-encoding: chunked||1|a|1|b|0||"],
    [GET, ok(streamOf("a", "cut")), "200 OK|transfer-encoding: chunked||1|a|$"],
    [GET, ok(streamOf("a", "bc", "end"), THREE), "200 OK|content-length: 3||abc"],
    [GET, ok(streamOf("a", "end"), THREE), "200 OK|content-length: 3||a$"],
    [GET, ok(streamOf("a", "bcd", "end"), THREE), "200 OK|content-length: 3||a$"],
    [GET, { ...ok(streamOf("a"), THREE), status: 204 }, "204 No Content||"],
    [GET, { ...ok(AB), status: 205 }, "205 Reset Content|content-length: 0||"],
    [GET, { ...ok(AB), status: 304 }, "304 Not Modified||"],
    [GET, { ...ok([]), status: 529 }, "529 |content-length: 0||"],
    [GET, ok([], ["a", "\r\nb: \u010a\xe9"]), "200 OK|a: ??b: ?\xe9|content-length: 0||"],
    [GET, ok([], ["connection", "close"]), "200 OK|content-length: 0|connection: close||$"],
    [`${GET}connection: close\r\n`, ok(AB), "200 OK|content-length: 2|connection: close||ab$"],
    [HEAD, ok(AB), "200 OK|content-length: 2||"],
    [HEAD, ok(streamOf(), THREE), "200 OK|content-length: 3||"],
    [HEAD, ok(streamOf()), "200 OK||"],
    [OLD, ok(AB), "200 OK|content-length: 2|connection: keep-alive||ab"],
    [OLD, ok(streamOf("a", "b", "end")), "200 OK|connection: close||ab$"],
  ];
  for (const [request, answer, expected] of cases) {
    front.behave = () => answer;
    const { output, hasEnded, writeCount } = await front.connect(`${request}\r\n`);
    const parts = output.slice("HTTP/1.1 ".length).split(/date: \w+, .* GMT\r\n/);
    assert.equal(parts.join("").replaceAll("\r\n", "|") + (hasEnded ? "$" : ""), expected);
    assert.deepEqual([parts.length, writeCount], [2, 1]);
    if ("isClosed" in answer.body) assert.ok(answer.body.isClosed);
  }
});

test("a long answer arrives intact through a narrow window", async (front) => {
  const parts = Array.from({ length: 100 }, (_, i) => `${i};`.repeat(3000));
  front.behave = () => ok(parts.map(bytesOf));
  const socket = await front.connect();
  socket.windowBytes = 0;
  await socket.feed(`${GET}connection: close\r\n\r\n`);
  assert.equal(front.sendingCount, 1);
  while (!socket.hasEnded) {
    await front.advance(UNREAD_MS_MAX);
    socket.windowBytes = 70_001;
    await socket.feed();
  }
  assert.ok(socket.output.endsWith(`\r\n\r\n${parts.join("")}`));
});

test("a client that does not read holds one piece, until it is disconnected", async (front) => {
  for (const [takenShare, durationMs] of [[0.4, UNREAD_MS_MAX], [0.6, HTTP_STALL_MS_MAX]]) {
    const charge = budget.open();
    charge.add(Math.round(takenShare * budget.bytesMax));
    const body = streamOf(...Array(10).fill("a".repeat(100_000)));
    front.behave = () => ok(body);
    const socket = await front.connect();
    socket.windowBytes = 1000;
    await socket.feed(`${GET}\r\n${GET}\r\n`);
    await front.advance(durationMs);
    assert.deepEqual([body.pieces.length, body.isClosed], [9, false]);
    await front.advance(1);
    assert.deepEqual(
      [body.isClosed, socket.isClosed, front.exchanges.splice(0).length],
      [true, true, 1],
    );
    charge.release();
  }
});

test("a silent stream is closed as soon as its client leaves", async (front) => {
  const body = streamOf("a");
  front.behave = () => ok(body);
  const socket = await front.connect(`${GET}\r\n`);
  await front.advance(2 * UNREAD_MS_MAX);
  assert.equal(body.isClosed, false);
  await socket.feed(null);
  assert.deepEqual([body.isClosed, socket.isClosed], [true, true]);
});
