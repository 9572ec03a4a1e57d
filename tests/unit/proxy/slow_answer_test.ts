// A client sees each sign of life of a slow answer, so that its read timeout does not expire.
import assert from "node:assert/strict";
import { ProxyService } from "../../../src/proxy/proxy_service.ts";
import { Sweep } from "../../../src/proxy/resources/sweep.ts";
import type { AnswerSink } from "../../../src/proxy/upstream/upstream.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { SimulatedClock } from "../../support/proxy/simulation/simulated_clock.ts";
import { SimulatedStore } from "../../support/proxy/simulation/simulated_store.ts";

const encoder = new TextEncoder();

/** Requests an embedding. `onCall` gets the receiver of the model's answer. */
function embed(clock: SimulatedClock, onCall: (sink: AnswerSink) => void): Promise<Response> {
  const { engine } = new EnginePath(null, ["--proxy", "http://model.invalid"]);
  const service = new ProxyService({
    engine,
    metrics: engine.metrics,
    gate: null,
    turns: { isDue: false, wait: () => Promise.resolve() },
    logger: { info() {}, warning() {} },
    logError: assert.ifError,
    hasFiles: () => true,
    fail: assert.ifError,
    replaced: {
      sweep: new Sweep(clock),
      store: new SimulatedStore(clock),
      upstream: {
        send(_request, _body, sink) {
          onCall(sink);
          return { pause() {}, resume() {}, cancel() {} };
        },
        isAwaited: () => false,
      },
    },
  });
  const body = '{"model":"m","input":["a"]}';
  const init = { method: "POST", headers: { "content-length": `${body.length}` }, body };
  const remoteAddr = { transport: "tcp", hostname: "127.0.0.1", port: 1 } as const;
  return service.handle(new Request("http://localhost/v1/embeddings", init), { remoteAddr });
}

Deno.test("a batch's client gets a byte for each piece of a slow answer", async () => {
  const clock = new SimulatedClock();
  const call = Promise.withResolvers<AnswerSink>();
  let text = "";
  const received = embed(clock, call.resolve).then(async ({ body }) => {
    for await (const piece of body!) text += new TextDecoder().decode(piece);
  });
  const sink = await call.promise;
  sink.onHead({
    status: 200,
    headers: [["content-type", "application/json"]],
    lengthBytes: Infinity,
    isCloseDelimited: false,
  });
  // The proxy holds an answer back until it has proved slow.
  await clock.advance(10_000);
  for (const piece of ['{"data":[', '{"index":0,', '"embedding":', "[1,2]}]}"]) {
    const { length } = text;
    sink.onData(encoder.encode(piece));
    await clock.advance(2000);
    assert.ok(text.length > length, `the client got nothing for ${piece}`);
  }
  sink.onEnd();
  await received;
  assert.deepEqual(JSON.parse(text).data[0].embedding, [1, 2]);
});
