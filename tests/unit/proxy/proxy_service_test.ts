// The model proxy's admission and scheduling of requests, without a listening socket.
import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { HTTP_REQUESTS_MAX } from "../../../src/limits.ts";
import { ProxyService } from "../../../src/proxy/proxy_service.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { EVENT_HEADERS, MockModel } from "../../support/proxy/mock_model.ts";
import { CHAT, chat } from "../../support/proxy/proxy_client.ts";
import { sized } from "../../support/proxy/raw_upstream.ts";
import { ScriptedFront } from "../../support/proxy/scripted_front.ts";
import { until } from "../../support/polling.ts";

/** The proxy answers this request itself, with 204, if it admits it. */
const PREFLIGHT = new Request("http://localhost/v1/models", {
  method: "OPTIONS",
  headers: { "access-control-request-method": "GET" },
});

/** Other clients yield only when a test calls `passTurn()`. */
let nextTurn = Promise.withResolvers<void>();

async function passTurn(): Promise<void> {
  nextTurn.resolve();
  nextTurn = Promise.withResolvers();
  await setImmediate();
}

function createService(...flags: string[]): ProxyService {
  const { engine } = new EnginePath(null, ["--proxy", "http://model.invalid", ...flags]);
  const fail = (error: unknown) => assert.fail(String(error));
  return new ProxyService({
    engine,
    metrics: engine.metrics,
    gate: null,
    turns: { isDue: true, wait: () => nextTurn.promise },
    logger: { info() {}, warning: fail },
    logError: fail,
    hasFiles: () => true,
    fail,
  });
}

function createProxy(...flags: string[]): (peer: string, request?: Request) => Promise<Response> {
  const service = createService(...flags);
  return (hostname, request = PREFLIGHT) =>
    service.handle(request, { remoteAddr: { transport: "tcp", hostname, port: 50_000 } });
}

Deno.test("ProxyService refuses other machines in protected mode", async () => {
  const ask = createProxy("--host", "0.0.0.0");
  for (const peer of ["192.0.2.1", "::ffff:192.0.2.1", "2001:db8::1"]) {
    const response = await ask(peer);
    assert.equal(response.status, 403, peer);
    assert.match((await response.json()).error.message, /another machine.*--protected-mode no/);
  }
  for (const peer of ["127.0.0.1", "::1"]) assert.equal((await ask(peer)).status, 204, peer);
  const askWithPassword = createProxy("--host", "0.0.0.0", "--proxy-password", "secret");
  assert.equal((await askWithPassword("192.0.2.1")).status, 204);
  const askUnprotected = createProxy("--host", "0.0.0.0", "--protected-mode", "no");
  assert.equal((await askUnprotected("192.0.2.1")).status, 204);
});

Deno.test("ProxyService answers 503 beyond its limit of open requests, until they end", async () => {
  const ask = createProxy();
  // All requests arrive before the first is answered.
  const responses = await Promise.all(
    Array.from({ length: HTTP_REQUESTS_MAX + 1 }, () => ask("127.0.0.1")),
  );
  const refusal = responses.pop()!;
  assert.ok(responses.every(({ status }) => status === 204));
  assert.equal(refusal.status, 503);
  assert.equal((await refusal.json()).error.type, "overloaded_error");
  assert.equal((await ask("127.0.0.1")).status, 204);
});

Deno.test("ProxyService relays tokens without waiting for the turns of other clients", async () => {
  await using model = await MockModel.start();
  model.behave = ({ response }) => response.writeHead(200, EVENT_HEADERS).flushHeaders();
  const ask = createProxy("--proxy", `/m=${model.url}`);
  const reader = (await ask("127.0.0.1", new Request("http://localhost/m/a"))).body!.getReader();
  for (let i = 0; i < 50; i++) {
    model.calls[0].response.write(Uint8Array.of(i));
    assert.deepEqual((await reader.read()).value, Uint8Array.of(i));
  }
  await reader.cancel();
});

Deno.test("a hit over HTTP/1.1 builds no object of the Fetch API, and takes one write", async () => {
  await using model = await MockModel.start();
  await using front = new ScriptedFront(createService("--proxy", `/m=${model.url}`));
  const request = `POST /m${CHAT} HTTP/1.1\r\n${sized(JSON.stringify(chat("a")))}`;
  const miss = await front.connect(request);
  await until("the answer is stored", () => miss.output.includes("call-1"));
  const classes = { Request, Response, Headers, ReadableStream };
  try {
    for (const name in classes) Object.assign(globalThis, { [name]: undefined });
    const hit = await front.connect(request);
    assert.match(hit.output, /mayfly; hit.*call-1.*}$/s);
    assert.equal(hit.writeCount, 1);
  } finally {
    Object.assign(globalThis, classes);
  }
});

const texts = (count: number) => Array.from({ length: count }, (_, i) => `text ${i}`);
for (
  const [name, path, fields, perTurnMin, perTurnMax] of [
    ["short requests", "embeddings", { input: "a" }, 20, 40],
    ["batches", "embeddings", { input: texts(100) }, 1, 2],
    [
      "long answers",
      "embeddings",
      { input: texts(10), dimensions: 30_000, encoding_format: "base64" },
      1,
      4,
    ],
    ["long prompts", "chat/completions", chat("a".repeat(200_000)), 4, 10],
  ] as const
) {
  Deno.test(`ProxyService spreads a flood of hits over many turns: ${name}`, async () => {
    await using model = await MockModel.start();
    const ask = createProxy("--proxy", `/m=${model.url}`), floodCount = 100;
    const body = JSON.stringify({ model: "m", ...fields });
    const init = { method: "POST", body, headers: { "content-length": `${body.length}` } };
    const statuses: string[] = [];
    const send = async () => {
      const response = await ask("127.0.0.1", new Request(`http://localhost/m/v1/${path}`, init));
      statuses.push(response.headers.get("cache-status")!);
      await response.body!.cancel();
    };
    // A miss may be answered before it is stored. The second request then waits for the store.
    for (let i = 0; i < 2; i++) {
      for (send(); statuses.pop() === undefined;) await passTurn();
    }
    for (let i = 0; i < floodCount; i++) send();
    let turnCount = 0;
    for (; statuses.length < floodCount; turnCount++) await passTurn();
    assert.deepEqual(statuses.filter((status) => !status.startsWith("mayfly; hit")), []);
    const perTurn = floodCount / turnCount;
    assert.ok(perTurn >= perTurnMin && perTurn <= perTurnMax, `${perTurn} hits per turn`);
  });
}
