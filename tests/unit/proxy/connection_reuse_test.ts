// Upstream connections are reused, and a request with side effects is neither lost nor repeated.
import assert from "node:assert/strict";
import { createServer } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import { Presence } from "../../../src/proxy/messages/presence.ts";
import {
  OWN_IDLE_MS_MAX,
  UNREPEATABLE_IDLE_MS_MAX,
  UPSTREAM_CLOSE_MS_MAX,
} from "../../../src/proxy/resources/proxy_limits.ts";
import { until } from "../../support/polling.ts";
import {
  clientWithEnv,
  FETCH_ENV,
  OK,
  type Peer,
  RawServer,
  type Recording,
  roundTrip,
  sized,
  TestClient,
  upload,
  upstreamTest as test,
} from "../../support/proxy/raw_upstream.ts";

const CUT = /^502 .* failed: connection closed before message completed$/;

function sendOnce(client: TestClient, sender = client.sender): Recording {
  const request = { url: `${client.url}/?key=secret`, isUnrepeatable: true, sender };
  return client.send(request, new TextEncoder().encode("$"));
}

/** Answers a request of `sendOnce()`, and returns its connection. */
async function answer(server: RawServer, call: Recording, start: string = OK): Promise<Peer> {
  const { peer, input } = await server.next("$");
  assert.match(input, /^content-length: 1\r$/m);
  await peer.write(start + sized("ab"));
  assert.equal(await call.result, "ab");
  await nextTurn();
  return peer;
}

test("a client's requests of all kinds share one connection", async (server, client) => {
  for (let i = 0; i < 3; i++) {
    await roundTrip(server, client);
    await answer(server, sendOnce(client));
    await answer(server, client.send({}, { ...upload("$"), lengthBytes: 1 }));
  }
  assert.equal(server.peers.length, 1);
});

test("only a repeatable request is resent, and only once", async (server, client) => {
  for (const send of [() => sendOnce(client), () => client.send({}, upload("$"))]) {
    const idle = await roundTrip(server, client);
    const call = send();
    assert.equal((await server.next("$")).peer, idle);
    idle.end();
    assert.match(await call.result, CUT);
  }
  assert.equal(server.peers.length, 2);
  for (const text of [OK + sized("again"), ""]) {
    await roundTrip(server, client);
    const call = client.send();
    (await server.next()).peer.end();
    (await server.next()).peer.end(text);
    assert.match(await call.result, text ? /^again/ : CUT);
  }
  assert.deepEqual(client.failures, ["cut", "cut", "cut"]);
});

test("an unrepeatable request avoids a connection that may time out", async (server, client) => {
  const first = await roundTrip(server, client);
  client.advance(OWN_IDLE_MS_MAX);
  assert.equal(await answer(server, sendOnce(client)), first);
  client.advance(OWN_IDLE_MS_MAX + 1);
  assert.equal(await roundTrip(server, client), first);
  client.advance(OWN_IDLE_MS_MAX + 1);
  assert.notEqual(await answer(server, sendOnce(client)), first);
  await first.closed();
});

test("an unrepeatable request uses no connection of another client", async (server, client) => {
  const other = new Presence();
  const shared = await roundTrip(server, client);
  const others = await answer(server, sendOnce(client, other));
  await shared.closed();
  const own = await answer(server, sendOnce(client));
  await answer(server, client.send({ sender: new Presence() }, Uint8Array.of(36)));
  assert.equal(server.peers.length, 4);
  assert.equal(await answer(server, sendOnce(client, other)), others);
  assert.equal(await answer(server, sendOnce(client)), own);
  other.leave();
  await others.closed();
  assert.equal(client.upstream.socketCount, 2);
});

test("a connection is not reused after a body was refused", async (server, client) => {
  const senders = [
    () => sendOnce(client),
    () => client.send({}, Uint8Array.of(36)),
    () => client.send({}, { ...upload("$"), lengthBytes: 1 }),
  ];
  for (const send of senders) {
    for (const status of [307, 401, 500]) {
      await answer(server, send(), `HTTP/1.1 ${status} \r\n`);
      assert.equal(client.upstream.socketCount, 0);
    }
  }
  const bodiless = client.send({ method: "GET" });
  const { peer } = await server.next();
  await peer.write(`HTTP/1.1 404 \r\n${sized("")}`);
  await bodiless.result;
  await nextTurn();
  assert.equal(await roundTrip(server, client), peer);
});

Deno.test("without reuse, each request asks the server to close its connection", async () => {
  using server = await new RawServer().listen();
  using client = new TestClient(server.url, undefined, false);
  assert.notEqual(await roundTrip(server, client), await roundTrip(server, client));
  client.send();
  assert.match((await server.next()).input, /^connection: close\r$/m);
});

Deno.test("through fetch, a refused body's connection is not reused", async () => {
  using server = await new RawServer().listen();
  using client = clientWithEnv(server.url, FETCH_ENV);
  const send = () => client.send({}, Uint8Array.of(36));
  const running = send();
  const { peer } = await server.next("$");
  const refused = await answer(server, send(), "HTTP/1.1 401 \r\n");
  assert.notEqual(await answer(server, send()), refused);
  await peer.write(OK + sized("ab"));
  assert.equal(await running.result, "ab");
});

Deno.test("a server that announces a close may close first, and so takes the TIME_WAIT", async () => {
  using server = await new RawServer(createServer({ allowHalfOpen: true })).listen();
  using client = new TestClient(server.url);
  const peers: Peer[] = [];
  for (const start of [`${OK}connection: close\r\n`, "HTTP/1.0 200 OK\r\n"]) {
    peers.push(await answer(server, sendOnce(client), start));
  }
  assert.deepEqual([server.peers.length, client.upstream.socketCount], [2, 2]);
  peers[0].end();
  await peers[0].closed();
  assert.deepEqual([peers[1].socket.readableEnded, client.upstream.socketCount], [false, 1]);
  client.advance(UPSTREAM_CLOSE_MS_MAX);
  await until("the client closes", () => peers[1].socket.readableEnded);
});

Deno.test("through fetch, an unrepeatable request reuses connections, and is sent once", async () => {
  using server = await new RawServer().listen();
  using client = clientWithEnv(server.url, FETCH_ENV);
  const used = new Set<Peer>();
  // The pool of `fetch` keeps real time, so a stalled test may need another round.
  await until("a connection is reused", async () => {
    const { size } = used;
    return used.add(await answer(server, sendOnce(client))).size === size;
  });
  for (const body of ["$", ""]) {
    const call = client.send({ isUnrepeatable: true }, new TextEncoder().encode(body));
    const { peer } = await server.next(`\r\n\r\n${body}`);
    peer.end();
    assert.match(await call.result, CUT);
  }
});

test("clients that send once a second keep their own connections", async (server, client) => {
  const senders = [new Presence(), new Presence(), new Presence()];
  for (let i = 0; i < 9; i++) {
    assert.equal(await answer(server, sendOnce(client, senders[i % 3])), server.peers[i % 3]);
    client.advance(333);
  }
  assert.ok(client.upstream.closeIdle());
  await server.peers[0].closed();
});

test("an announced timeout of 1 s shortens the idle time", async (server, client) => {
  for (const seconds of [10, 2, 1]) {
    const peer = await answer(server, sendOnce(client), `${OK}Keep-Alive: timeout=${seconds}\r\n`);
    client.advance(UNREPEATABLE_IDLE_MS_MAX + 1);
    assert.equal(await answer(server, sendOnce(client)) === peer, seconds > 1);
  }
});

Deno.test("through fetch, a client that pauses gets its own connection", async () => {
  using server = await new RawServer().listen();
  using client = clientWithEnv(server.url, FETCH_ENV);
  const afterPause = (start?: string): Promise<Peer> => {
    client.advance(1000);
    return answer(server, sendOnce(client), start);
  };
  const shared = await afterPause();
  const used = new Set<Peer>();
  await until(
    "a connection is reused",
    async () => used.size === used.add(await afterPause()).size,
  );
  assert.ok(!used.has(shared) && !used.has(await answer(server, sendOnce(client, new Presence()))));
  const refused = await afterPause("HTTP/1.1 401 \r\n");
  const last = await afterPause();
  assert.notEqual(last, refused);
  client.sender.leave();
  await last.closed();
});
