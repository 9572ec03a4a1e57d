// Request bodies that are not buffered, on both transports.
import assert from "node:assert/strict";
import { BufferBudget } from "../../../src/proxy/resources/buffer_budget.ts";
import { requestBody } from "../../../src/proxy/front/request_body.ts";
import { WebExchange } from "../../../src/proxy/front/web_exchange.ts";
import { CACHED_BYTES_MAX } from "../../../src/proxy/resources/proxy_limits.ts";
import { Sweep } from "../../../src/proxy/resources/sweep.ts";
import { COUNTER } from "../../../src/telemetry/metrics.ts";
import {
  clientWithEnv,
  FETCH_ENV,
  OK,
  RawServer,
  sized,
  upload,
  upstreamTest as test,
} from "../../support/proxy/raw_upstream.ts";

Deno.test("requestBody() keeps the length of a body that is too large, or finds no buffers", async () => {
  const counters = new Float64Array(Math.max(COUNTER.proxyBytesNow, COUNTER.bytesIn) + 1);
  const sweep = new Sweep({ nowMs: () => 0, schedule() {} });
  const budget = new BufferBudget(counters, 1, undefined, undefined, sweep);
  const remoteAddr = { transport: "tcp", hostname: "127.0.0.1", port: 1 } as const;
  for (const lengthBytes of [CACHED_BYTES_MAX + 1, 5 << 20, undefined]) {
    for (const mayBeCached of [false, true]) {
      const request = new Request("http://127.0.0.1/", {
        method: "POST",
        headers: lengthBytes === undefined ? {} : { "content-length": `${lengthBytes}` },
        body: ReadableStream.from([new Uint8Array(1 << 20), new Uint8Array(4 << 20)]),
      });
      const charge = budget.open();
      const client = new WebExchange(request, { remoteAddr }, counters, budget);
      const body = await requestBody(client, mayBeCached, charge);
      assert.ok("read" in body);
      assert.equal(body.lengthBytes, lengthBytes);
      body.close();
      charge.release();
    }
  }
});

Deno.test("a streamed body is sent with its length, on every transport", async () => {
  using server = await new RawServer().listen();
  const long = "x".repeat(70_000);
  for (const env of [{}, { HTTP_PROXY: server.url }, FETCH_ENV]) {
    using client = clientWithEnv(server.url, env);
    const call = client.send({}, { ...upload("a", "", long, "$"), lengthBytes: 70_002 });
    const { peer, input } = await server.next("$");
    const [head, body] = input.split("\r\n\r\n");
    assert.deepEqual(head.match(/^(?:content|transfer)-.*/gm), ["content-length: 70002"]);
    assert.ok(body === `a${long}$`);
    peer.end(`${OK}connection: close\r\n${sized("ab")}`);
    assert.equal(await call.result, "ab");
  }
});

test("a body that differs from its length fails, and sends no surplus", async (server, client) => {
  for (const lengthBytes of [3, 5]) {
    const call = client.send({}, { ...upload("ab", "cd"), lengthBytes });
    assert.equal(await call.result, "400 the request body does not match its Content-Length");
    const { peer, input } = await server.next("\r\n\r\nab");
    await peer.closed();
    assert.ok((input + peer.input).endsWith(lengthBytes === 3 ? "\nab" : "\nabcd"));
  }
});
