// suite: long
// Answers that only a closed connection ends are stored only if their own format shows their end.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { gzipSync } from "node:zlib";
import { NO_AUDITS, startProxy, takeAdvice } from "../../support/proxy/proxy_client.ts";

type Case = [path: string, type: string, body: string | Buffer, isStored: boolean];

const JSON_TYPE: string = "application/json";
const EVENTS: string = "text/event-stream";
const ROWS: string = "1,0.5\n2,0.5\n";
const CHOICE: string = 'data: {"choices":[{"text":"a","finish_reason":"stop"}]}\n\n';
const CASES: readonly Case[] = [
  ["/predict", "text/csv", ROWS, false],
  ["/predict", "image/png", "PNG", false],
  ["/predict", JSON_TYPE, "12", false],
  ["/predict", JSON_TYPE, '{"a":[1]', false],
  ["/predict", JSON_TYPE, '{"a":[1]}', true],
  ["/predict", JSON_TYPE, "[12]", true],
  ["/predict", "text/csv", gzipSync(ROWS), true],
  ["/rows", JSON_TYPE, '{"outputs":[{"a":1}', false],
  ["/rows", JSON_TYPE, '{"outputs":[{"a":1}]}', true],
  ["/v1/completions", EVENTS, CHOICE, false],
  ["/v1/completions", EVENTS, `${CHOICE}data: [DONE]\n\n`, true],
  // The events of another prompt may follow.
  ["/completion", EVENTS, 'data: {"content":"a","stop":true,"stop_type":"eos"}\n\n', false],
];

Deno.test("an answer without a length or chunks hits only if it shows that it is whole", async () => {
  const paths: string[] = [
    "--proxy-cache-path",
    "/predict",
    "--proxy-cache-rows",
    "/rows rows=outputs",
  ];
  await using setup = await startProxy({ workers: 2, flags: [...paths, ...NO_AUDITS] });
  const { model, proxy } = setup;
  for (const [number, [path, type, body, isStored]] of CASES.entries()) {
    const isGzip: boolean = typeof body !== "string";
    const head: string = `HTTP/1.1 200 OK\r\ncontent-type: ${type}\r\n` +
      (isGzip ? "content-encoding: gzip\r\n\r\n" : "\r\n");
    model.behave = ({ response }) =>
      response.socket!.end(Buffer.concat([Buffer.from(head), Buffer.from(body)]));
    const request: object = { temperature: 0, prompt: `${number}`, rows: [number] };
    assert.equal((await proxy.post(path, request)).text, isGzip ? ROWS : body);
    const { cache } = await proxy.post(path, request);
    assert.equal(cache === "hit", isStored, `${path} ${body}`);
  }
  assert.match((await takeAdvice(proxy))["unstored-unframed"], /Content-Length or chunks/);
});
