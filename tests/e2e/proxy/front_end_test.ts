// suite: long
// The proxy's HTTP/1 connections on real sockets. It is repeated on each I/O back end.
import assert from "node:assert/strict";
import { connect } from "node:net";
import { until } from "../../support/polling.ts";
import {
  CHAT,
  chat,
  ProxyClient,
  proxyFlags,
  proxySteps,
  startProxy,
} from "../../support/proxy/proxy_client.ts";
import { chunk, CHUNKED, OK, Peer, RawServer, sized } from "../../support/proxy/raw_upstream.ts";
import { startServer } from "../../support/servers/server.ts";

const post = (path: string, password = "secret") =>
  `POST ${path} HTTP/1.1\r\nhost: localhost\r\nx-mayfly-password: ${password}\r\n`;
const ask = (text: string) => post(CHAT) + sized(JSON.stringify(chat(text)));

Deno.test("a client of HTTP/1.1", async (t) => {
  await using setup = await startProxy({ env: { MAYFLY_PROXY_PASSWORD: "secret" } });
  const { model, proxy, server } = setup;
  const open = () => new Peer(connect(proxy.port, "127.0.0.1"));
  await proxySteps(t, setup, {
    async "gets hits and misses in order, up to an ambiguous request"() {
      const client = open();
      const ambiguous = `${post("/other")}content-length: 4\r\n${CHUNKED}${chunk("")}`;
      await client.write([..."abab"].map(ask).join("") + ambiguous + ask("c"));
      await client.closed();
      const [a, b] = model.calls.map(({ number }) => `call-${number}`);
      assert.deepEqual(client.input.match(/call-\d+|1.1 400/g), [a, b, a, b, "1.1 400"]);
      assert.equal(model.calls.length, 2);
    },
    async "gets its 401 after a long body, of which nothing is buffered"() {
      const client = open();
      client.socket.pause();
      assert.ifError(await client.write(post(CHAT, "wrong") + sized("x".repeat(30e6))));
      assert.equal(await proxy.metric("mayfly_proxy_buffer_bytes"), 0);
      client.socket.resume();
      await client.closed();
      assert.match(client.input, /^HTTP\/1.1 401/);
    },
    async "sends and receives bodies that exceed the sockets' buffers"() {
      model.behave = ({ body, response }) => response.end(body);
      const text = Array.from({ length: 1e6 }, (_, i) => i).join();
      for (const body of [text, new Blob([text]).stream()]) {
        const answer = await proxy.post("/other", body, { "x-mayfly-password": "secret" });
        assert.ok(answer.text === text);
      }
    },
    async "ends the model's request by leaving in its upload"() {
      const client = open();
      await client.write(post("/other") + CHUNKED + chunk("a"));
      await until("the upload begins", () => model.uploadCount === 1);
      client.socket.destroy();
      await until("the upload ends", () => model.uploadCount === 0);
      assert.equal(model.calls.length, 0);
    },
  });
  assert.doesNotMatch(server.output().stderr, /WARNING|ERROR/);
});

Deno.test("bytes after an answer that fills a read never reach the next request", async () => {
  using model = await new RawServer().listen();
  await using server = await startServer({ workers: 1, flags: proxyFlags(model.url) });
  const client = new Peer(connect((await ProxyClient.of(server)).port, "127.0.0.1"));
  const request = "GET /other HTTP/1.1\r\nhost: localhost\r\n";
  await client.write(`${request}\r\n${request}connection: close\r\n\r\n`);
  const full = OK + sized("a".repeat(8151));
  assert.equal(full.length, 8192);
  await (await model.next()).peer.write(full + OK + sized("wrong"));
  await (await model.next()).peer.write(OK + sized("right"));
  await client.closed();
  assert.match(client.input, /right$/);
});
