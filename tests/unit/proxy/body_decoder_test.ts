// Compressed answers: which bodies count as whole, however their bytes are split.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { setImmediate as nextTurn } from "node:timers/promises";
import { brotliCompressSync, crc32, gzipSync } from "node:zlib";
import { BodyDecoder } from "../../../src/proxy/upstream/body_decoder.ts";
import type { Encoding } from "../../../src/proxy/upstream/decompression.ts";
import {
  chunk,
  CHUNKED,
  OK,
  sized,
  upstreamTest as test,
} from "../../support/proxy/raw_upstream.ts";

const TEXT = "one, two, one, two";
const GZIP: string = gzipSync(TEXT).toString("latin1");
const BROTLI: string = brotliCompressSync(TEXT).toString("latin1");
const ENCODED: [Encoding, string][] = [["gzip", GZIP], ["br", BROTLI]];

/** Returns the decoded text, or null after a failure. */
async function decode(encoding: Encoding, body: string, step: number): Promise<string | null> {
  const { promise, resolve } = Promise.withResolvers<string | null>();
  const head = { status: 200, headers: [], lengthBytes: Infinity, isCloseDelimited: false };
  let text = "";
  const decoder = new BodyDecoder(
    encoding,
    head,
    { pause() {}, resume() {}, cancel() {} },
    {
      onData(piece) {
        text += Buffer.from(piece).toString("latin1");
      },
      onEnd: (breakage) => resolve(breakage === null ? text : null),
    },
  );
  for (let at = 0; at < body.length; at += step) {
    decoder.onData(new Uint8Array(Buffer.from(body.slice(at, at + step), "latin1")));
    if (step % 2 === 1) await nextTurn();
  }
  decoder.onEnd(null);
  return promise;
}

async function assertDecodes(encoding: Encoding, body: string, text: string | null): Promise<void> {
  for (const step of [1, 2, 7, GZIP.length, BROTLI.length, Infinity]) {
    assert.equal(await decode(encoding, body, step), text, JSON.stringify([body, step]));
  }
}

Deno.test("BodyDecoder drops the bytes after the compressed data", async () => {
  for (const [encoding, body] of ENCODED) {
    for (const rest of ["", "\n", "\r\n", "\0\0", "\x1fx", "<!-- served in 12 ms -->"]) {
      await assertDecodes(encoding, body + rest, TEXT);
    }
  }
});

Deno.test("BodyDecoder reads all members of gzip, and the optional fields of a header", async () => {
  const header = Buffer.from(`\x1f\x8b\x08\x1e${GZIP.slice(4, 10)}\x02\0\0ab\0c\0`, "latin1");
  const checksum = crc32(header);
  const member = header.toString("latin1") +
    String.fromCharCode(checksum & 255, checksum >> 8 & 255) + GZIP.slice(10);
  await assertDecodes("gzip", `${member}${gzipSync("").toString("latin1")}${GZIP}\n`, TEXT + TEXT);
  for (let length = 1; length < member.length; length++) {
    assert.equal(await decode("gzip", GZIP + member.slice(0, length), Infinity), null);
  }
});

Deno.test("BodyDecoder fails on truncated or corrupt data", async () => {
  for (const [encoding, body] of ENCODED) {
    for (let length = 1; length < body.length; length++) {
      assert.equal(await decode(encoding, body.slice(0, length), 4), null);
    }
    await assertDecodes(encoding, "this is not compressed", null);
  }
  for (const at of [0, 1, 2, 3, 10, 12, GZIP.length - 8, GZIP.length - 1]) {
    const flipped = String.fromCharCode(GZIP.charCodeAt(at) ^ 0x26);
    await assertDecodes("gzip", `${GZIP.slice(0, at)}${flipped}${GZIP.slice(at + 1)}\r\n`, null);
  }
});

test("a compressed answer is whole only if its framing ends", async (server, client) => {
  for (const [encoding, body] of ENCODED) {
    const cases: [method: string, start: string, rest: string, expected: string | null][] = [
      ["POST", OK, sized(`${body}\r\n`), TEXT],
      ["POST", OK, `\r\n${body}\r\n`, TEXT],
      ["POST", OK, CHUNKED + chunk(`${body}\r\n`), null],
      ["POST", OK, sized(""), ""],
      ["POST", OK, CHUNKED + chunk(""), ""],
      ["POST", OK, CHUNKED, null],
      ["POST", OK, "\r\n", null],
      ["HEAD", OK, CHUNKED, ""],
      ["POST", "HTTP/1.1 204 None\r\n", "\r\n", ""],
      ["GET", "HTTP/1.1 304 Same\r\n", "content-length: 5\r\n\r\n", ""],
    ];
    for (const [method, start, rest, expected] of cases) {
      const call = client.send({ method });
      const { peer } = await server.next();
      peer.end(`${start}connection: close\r\ncontent-encoding: ${encoding}\r\n${rest}`);
      const result = await call.result;
      assert.equal(result.startsWith("502") ? null : result, expected, JSON.stringify(rest));
    }
  }
});
