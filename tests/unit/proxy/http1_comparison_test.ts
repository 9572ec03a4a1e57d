// suite: long
// Generated and mutated requests, compared between the proxy's front end and `Deno.serve`.
import assert from "node:assert/strict";
import { forwardedHeaders } from "../../../src/proxy/messages/proxy_headers.ts";
import { requestHeaderLines } from "../../../src/runtime/request_parts.ts";
import { chunk } from "../../support/proxy/raw_upstream.ts";
import { bytesOf, GET, ScriptedFront, textOf } from "../../support/proxy/scripted_front.ts";
import fc from "../../support/seeded_fast_check.ts";

const RUNS = Number(Deno.env.get("MAYFLY_FUZZ_RUNS") ?? 100);
const LAST = "GET /last HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n";
const textFrom = (...units: string[]) =>
  fc.string({ unit: fc.constantFrom(...units), maxLength: 5 });
const anyByte = fc.nat(255).map((code) => String.fromCharCode(code));

const headers = fc.array(
  fc.tuple(
    fc.constantFrom("Accept", "accept", "Cookie", "X-a_b.1", "content-lengthy", "TE", "Trailer"),
    fc.constantFrom(":", ": ", ":\t "),
    textFrom("a", "B c", ",", " ", "\t", '"', ":", "\xc3\xa0", "\xff"),
  ).map((parts) => `${parts.join("")}\r\n`),
  { maxLength: 5 },
);

const request = fc.record({
  method: fc.constantFrom("POST", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "GET", "HEAD"),
  start: fc.constantFrom("/", "/v1/", "http://b:1/"),
  path: textFrom("a", "/", "?", "=&", "%2F", ":", "..", '|{"', "\xc3\xa9"),
  before: headers,
  after: headers,
  pieces: fc.array(fc.constantFrom("a", "\r\n", "\0\xff", "0\r\n\r\n", `${GET}\r\n`), {
    maxLength: 3,
  }),
  framing: fc.constantFrom("Content-Length: ", "content-length:00", "chunked", "Chunked", "none"),
  last: fc.constantFrom("0\r\n\r\n", "00;a=b\r\n\r\n", "0\r\nx-sum: 1\r\n\r\n"),
}).map(({ method, start, path, before, after, pieces, framing, last }) => {
  const head = (line: string) =>
    `${method} ${start}${path} HTTP/1.1\r\nHost: a:1\r\n${
      [...before, line, ...after].join("")
    }\r\n`;
  const body = pieces.join("");
  if (framing === "none" || method === "GET" || method === "HEAD") return head("");
  if (framing.includes(":")) return head(`${framing}${body.length}\r\n`) + body;
  return head(`Transfer-Encoding: ${framing}\r\n`) + pieces.map(chunk).join("") + last;
});
const pipeline = fc.array(request, { minLength: 1, maxLength: 3 });

async function viaFront(pieces: string[]) {
  await using front = new ScriptedFront();
  const { statuses } = await front.connect(...pieces);
  return { echoed: front.echoed, statuses };
}

/** `Deno.serve`, which notes the requests that it has received in full. */
class Reference {
  #echoed: unknown[] = [];
  readonly #server = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {}, onError: () => new Response() },
    async (request) => {
      const { method, url } = request;
      const lines = requestHeaderLines(request);
      const forwarded = forwardedHeaders(lines.map(([name, value]) => [name.toLowerCase(), value]));
      this.#echoed.push({ method, url, forwarded, body: textOf(await request.bytes()) });
      return new Response();
    },
  );

  /** The text must make the server close the connection. */
  async receive(text: string): Promise<unknown[]> {
    using conn = await Deno.connect({ hostname: "127.0.0.1", port: this.#server.addr.port });
    const buffer = new Uint8Array(4096);
    this.#echoed = [];
    await conn.write(bytesOf(text));
    while (await conn.read(buffer).catch(() => null) !== null);
    return this.#echoed;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#server.shutdown();
  }
}

Deno.test("valid requests are read as by Deno.serve, when split at any byte", async () => {
  await using reference = new Reference();
  const property = fc.asyncProperty(pipeline, async (requests) => {
    const text = requests.join("") + LAST;
    const echoed = await reference.receive(text);
    const expected = { echoed, statuses: Array(requests.length + 1).fill(200) };
    assert.deepEqual(await viaFront([...text]), expected);
    for (let at = 0; at < text.length; at++) {
      assert.deepEqual(await viaFront([text.slice(0, at), text.slice(at)]), expected);
    }
  });
  await fc.assert(property, { numRuns: RUNS });
});

Deno.test("a mutated request is refused, or else read as by Deno.serve", async () => {
  await using reference = new Reference();
  const inserted = fc.oneof(
    anyByte,
    fc.constantFrom("", " ", "\t", "\r", "\n", "\r\n", "\r\n ", ":", "1", ",", ";"),
    fc.constantFrom("\r\ncontent-length: 3", "\r\ntransfer-encoding: chunked"),
  );
  const edits = fc.array(fc.tuple(fc.nat(), fc.nat(2), inserted), { minLength: 1, maxLength: 2 });
  const property = fc.asyncProperty(pipeline, edits, async (requests, edits) => {
    const text = edits.reduce((text, [position, count, added]) => {
      const at = position % text.length;
      return text.slice(0, at) + added + text.slice(at + count);
    }, requests.join("")) + LAST;
    const whole = await viaFront([text]);
    const bytewise = await viaFront([...text]);
    // The connection ends if the unused body of a GET has not arrived by the time of its response.
    if (!/(?:GET|HEAD) (?:.+\r\n)+(?:content-length|transfer-encoding):/i.test(text)) {
      assert.deepEqual(bytewise, whole);
    }
    assert.match(whole.statuses.join(""), /^(?:200)*(?:400)?$/);
    if (!JSON.stringify(whole.echoed.at(-1) ?? "").includes("http://a/last")) return;
    // The runtime refuses some requests that llhttp accepts. Without a Host, the ports differ.
    const echoed = await reference.receive(text);
    const shown = (list: unknown[]) => JSON.stringify(list).replaceAll(/localhost:\d+/g, "");
    assert.equal(shown(whole.echoed.slice(0, echoed.length)), shown(echoed));
  });
  await fc.assert(property, { numRuns: 30 * RUNS });
});
