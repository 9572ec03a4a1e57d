// suite: long
// The readers of forms, tensors and IDs, against simple models and the runtime's own parsers.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { gunzipSync } from "node:zlib";
import type { AnswerSource, Piece } from "../../../src/proxy/messages/answer_source.ts";
import { readShaped } from "../../../src/proxy/policy/shape_check.ts";
import { APIS } from "../../../src/proxy/apis/api_table.ts";
import { fieldsOf } from "../../../src/proxy/apis/request_kind.ts";
import { splitAnswer } from "../../../src/proxy/batches/batch_answer.ts";
import { findId, withOwnId } from "../../../src/proxy/content/answer_id.ts";
import { formContent } from "../../../src/proxy/content/form_content.ts";
import { findParts } from "../../../src/proxy/content/form_parts.ts";
import { withoutGzipTime } from "../../../src/proxy/content/gzip_content.ts";
import { tensorContent } from "../../../src/proxy/content/tensor_content.ts";
import { parseJson } from "../../../src/proxy/messages/json_spans.ts";
import { editedParts } from "../../../src/proxy/keys/body_edits.ts";
import { runNow } from "../../../src/runtime/pacing.ts";
import { form, gzipped, INFER, TENSOR, tensors } from "../../support/proxy/content_requests.ts";
import fc from "../../support/seeded_fast_check.ts";

const RUNS = { numRuns: Number(Deno.env.get("MAYFLY_FUZZ_RUNS") ?? 3000) };
const token = fc.constantFrom(
  "\r\n",
  "--",
  "--bb",
  "\r\n--bb",
  '"id":',
  "null",
  ...'b\n\r"\\{}[],: 0\xff',
);
const noise = fc.string({ unit: token });
const changes = fc.array(fc.tuple(fc.nat(), fc.nat(3), token), { maxLength: 2 });

function mutated(body: Buffer, all: [number, number, string][]): Buffer<ArrayBuffer> {
  let text = body.toString("latin1");
  for (const [offset, count, added] of all) {
    const at = offset % (text.length + 1);
    text = text.slice(0, at) + added + text.slice(at + count);
  }
  return Buffer.from(text, "latin1");
}

Deno.test("findParts() splits as a string does, also across its windows", () => {
  const boundaries = fc.constantFrom("b", "bb", "-", "b--b");
  fc.assert(
    fc.property(
      noise,
      fc.nat(80),
      noise,
      boundaries,
      fc.nat(6),
      (start, gap, end, boundary, max) => {
        const text = start + "x".repeat(gap > 60 ? 0 : 16_384 - gap) + end;
        const { parts } = runNow(findParts(Buffer.from(text, "latin1"), boundary, max));
        assert.deepEqual(
          parts.map((part) => text.slice(part.start, part.end)),
          `\r\n${text}`.split(`\r\n--${boundary}`, max + 1).slice(1),
        );
      },
    ),
    RUNS,
  );
});

Deno.test("a form that is read has the same content and fields under another boundary", async () => {
  const fields = fc.array(
    fc.tuple(fc.constantFrom("a", "c", "d"), fc.oneof(noise, fc.string(), fc.uint8Array())),
    { minLength: 1, maxLength: 3 },
  );
  const read = async (body: Buffer<ArrayBuffer>, boundary: string) => {
    const [, headers] = form([], boundary);
    const content = runNow(formContent(Object.entries(headers), body));
    if (content === null) return null;
    const parts = editedParts(body, { start: 0, end: body.length }, content.cuts);
    const parsed = await new Response(body, { headers }).formData().catch(() => []);
    const entries = await Array.fromAsync(
      parsed,
      async ([name, value]) => [name, await new Blob([value]).text()],
    );
    return { ...content, cuts: null, parts, entries };
  };
  let readCount = 0;
  await fc.assert(
    fc.asyncProperty(fields, changes, async (given, faults) => {
      const first = await read(mutated(form(given, "bb")[0], faults), "bb");
      if (first === null) {
        return assert.ok(
          faults.length > 0 || given.some(([, value]) => Buffer.from(value).includes("--bb")),
        );
      }
      readCount++;
      const other = Buffer.concat(
        first.parts.flatMap((part) => [Buffer.from("another"), part]).slice(1),
      );
      assert.deepEqual(await read(other, "another"), first);
      for (const [name, value] of faults.length === 0 ? given : []) {
        assert.ok([null, value].includes(first.form!.get(name)!));
      }
    }),
    RUNS,
  );
  assert.ok(readCount > RUNS.numRuns / 10, `${readCount}`);
});

Deno.test("withoutGzipTime() changes neither the data nor its validity", () => {
  const inflated = (bytes: Uint8Array) => {
    try {
      return gunzipSync(bytes);
    } catch {
      return null;
    }
  };
  fc.assert(
    fc.property(noise, fc.nat(), changes, (text, timeS, faults) => {
      const [intact, headers] = gzipped(text, timeS);
      const body = mutated(intact, faults);
      assert.deepEqual(inflated(withoutGzipTime(Object.entries(headers), body)), inflated(body));
    }),
    RUNS,
  );
});

Deno.test("tensorContent() and findId() find the ID that JSON.parse() finds", () => {
  fc.assert(
    fc.property(noise, fc.jsonValue(), changes, (id, other, faults) => {
      const body = mutated(tensors({ a: { id: "x", other }, id, inputs: [TENSOR] })[0], faults);
      const content = tensorContent(
        { method: "POST", url: INFER, headers: [] },
        { body, fields: fieldsOf(body) },
      );
      const span = findId(body);
      if (content === null) {
        return assert.ok(faults.length > 0 || id === "");
      }
      const [{ start, end }] = content.cuts;
      assert.deepEqual(span, { start, end });
      assert.equal(Object(parseJson(body)).id ?? content.requestId, content.requestId);
    }),
    RUNS,
  );
});

Deno.test("withOwnId() changes only the ID and the length, however the answer arrives", async () => {
  const binaries = fc.option(noise, { nil: undefined });
  const sizes = fc.integer({ min: 1, max: 40 });
  const endings = fc.constantFrom<Piece[]>("end", "cut");
  await fc.assert(
    fc.asyncProperty(
      binaries,
      noise,
      fc.jsonValue(),
      binaries,
      sizes,
      endings,
      async (oldId, ownId, other, binary, size, ending) => {
        const message = (id?: string) =>
          tensors({ other, a: { id: "x".repeat(20 * size) }, id, outputs: [] }, binary);
        const [body, headers] = message(oldId);
        const pieces: Piece[] = [];
        for (let at = 0; at < body.length; at += size) pieces.push(body.subarray(at, at + size));
        pieces.push(ending);
        const source: AnswerSource = { next: (take) => take(pieces.shift()!), close() {} };
        const given = { status: 200, headers: Object.entries(headers), body: source };
        const { answer } = await withOwnId(given, ownId, { add() {}, isExhausted: false });
        const taken: Piece[] = [];
        while (typeof taken.at(-1) !== "string") {
          (answer.body as AnswerSource).next((piece) => taken.push(piece));
        }
        assert.equal(taken.pop(), ending);
        assert.deepEqual(
          [Buffer.concat(taken as Uint8Array[]), Object.fromEntries(answer.headers)],
          message(oldId === undefined ? undefined : ownId),
        );
      },
    ),
    RUNS,
  );
});

Deno.test("a damaged answer is split only if it has its API's shape", () => {
  const results = fc.constantFrom<unknown[]>({ index: 0, probs: [1] }, [{ label: "a", score: 1 }], {
    categories: {},
    category_scores: {},
  });
  const head = { status: 200, headers: [], lengthBytes: 1, isCloseDelimited: false };
  const names = fc.constantFrom("data", "results", "answers");
  fc.assert(
    fc.property(names, fc.oneof(results, fc.jsonValue()), changes, (name, result, faults) => {
      for (const api of APIS.filter(({ shape }) => shape)) {
        const body = mutated(Buffer.from(JSON.stringify({ model: "m", [name]: [result] })), faults);
        const whole = readShaped(api.shape!, head, body, "");
        if (api.list && runNow(splitAnswer(api, body, 1))) assert.equal(typeof whole, "object");
      }
    }),
    RUNS,
  );
});
