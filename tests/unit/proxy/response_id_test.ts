// Each client of a stored or shared response with `store: false` gets an ID of its own.
import assert from "node:assert/strict";
import { sharedWithNewId } from "../../../src/proxy/content/response_id.ts";
import type { AnswerSource, Piece } from "../../../src/proxy/messages/answer_source.ts";
import type { Header } from "../../../src/proxy/messages/proxy_headers.ts";
import { VersionSimulation } from "../../support/proxy/simulation/version_simulation.ts";
import fc from "../../support/seeded_fast_check.ts";

const OLD_ID: string = `resp_${"0a".repeat(24)}`;
const REQUEST: object = { temperature: 0, store: false };
const FORMS: Record<string, (id: string) => string> = {
  "application/json": (id) => `\n\n${JSON.stringify(responseOf(id), null, 2)}`,
  "text/event-stream": (id) =>
    [
      { type: "response.created", response: { id, status: "in_progress" } },
      { type: "response.output_text.delta", delta: "response", response_id: id, item_id: OLD_ID },
      { type: "other", response: { id: "another" } },
      { type: "response.completed", response: responseOf(id) },
    ].map((event) => `data: ${JSON.stringify(event)}\n\n`).join(""),
};

/** Its item and its text have the old ID, and keep it. */
function responseOf(id: string): object {
  const content: object[] = [{ text: JSON.stringify({ response: { id: OLD_ID } }) }];
  return { output: [{ id: OLD_ID, content }], id, status: "completed", usage: { total_tokens: 0 } };
}

/** Returns the ID of an answer, after checking that nothing else has changed. */
function idIn(text: string, type: string): string {
  const at: number = FORMS[type]("#").indexOf("#");
  const id: string = text.slice(at, at + OLD_ID.length);
  assert.match(id, /^resp_[\da-f]{48}$/);
  assert.equal(text, FORMS[type](id));
  return id;
}

function serving(type: string, ...flags: string[]): VersionSimulation {
  const s: VersionSimulation = new VersionSimulation("/v1/responses", undefined, ...flags);
  s.headers = [["content-type", type], ["etag", '"a"']];
  s.answerWith(() => FORMS[type](OLD_ID));
  return s;
}

for (const type of Object.keys(FORMS)) {
  Deno.test(`each hit of ${type} has a new ID, and no ETag`, async () => {
    for (const flags of [[], ["--proxy-hit-usage", "zero"]]) {
      using s = serving(type, ...flags);
      const ids: Set<string> = new Set();
      const hasEtags: boolean[] = [];
      s.onResponse = (headers) => hasEtags.push(headers.has("etag"));
      for (const outcome of ["miss", "hit", "hit"]) {
        assert.equal(await s.post(REQUEST), outcome);
        ids.add(idIn(s.last.text, type));
      }
      assert.deepEqual([[...ids][0], ids.size, hasEtags], [OLD_ID, 3, [true, false, false]]);
    }
  });

  Deno.test(`requests that share a call for ${type} get different IDs`, async () => {
    using s = serving(type);
    s.delayMs = 100;
    const ids: string[] = [];
    s.onResponse = (_, text) => ids.push(idIn(text, type));
    await Promise.all([...[1, 2, 3].map(() => s.start(REQUEST)), s.wait(2)]);
    assert.deepEqual([...s.callCounts.values()].sort(), [0, 0, 1]);
    assert.deepEqual([ids.includes(OLD_ID), new Set(ids).size], [true, 3]);
  });

  Deno.test(`${type} keeps its ID without store: false, and in a replay`, async () => {
    using s = serving(type, "--proxy-ttl", "0");
    const cases = [[{ temperature: 0 }, {}], [REQUEST, { "cache-control": "only-if-cached" }]];
    for (const [request, headers] of cases) {
      await s.post(request);
      assert.deepEqual([await s.post(request, headers), idIn(s.last.text, type)], ["hit", OLD_ID]);
    }
  });

  Deno.test(`a shared answer of ${type} gets its new ID wherever its pieces end`, async () => {
    const bytes = new TextEncoder().encode(FORMS[type](OLD_ID));
    const cutLists = fc.uniqueArray(fc.integer({ min: 1, max: bytes.length - 1 }));
    await fc.assert(fc.asyncProperty(cutLists, fc.constantFrom("end", "cut"), async (cuts, end) => {
      const starts: number[] = [0, ...cuts.sort((a, b) => a - b)];
      const pieces: Piece[] = starts.map((start, i) => bytes.slice(start, starts[i + 1]));
      const body: AnswerSource = { next: (take) => take(pieces.shift() ?? end), close() {} };
      const headers: Header[] = [["content-type", type]];
      let heldBytes: number = 0;
      const charge = {
        add: (count: number): void => {
          heldBytes += count;
        },
      };
      const source = sharedWithNewId({ status: 200, headers, body }, charge).body as AnswerSource;
      const next = (): Promise<Piece> => new Promise((resolve) => source.next(resolve));
      let text: string = "";
      let piece: Piece = await next();
      for (; typeof piece !== "string"; piece = await next()) {
        text += new TextDecoder().decode(piece);
      }
      assert.notEqual(idIn(text, type), OLD_ID);
      assert.deepEqual([piece, heldBytes], [end, 0]);
    }));
  });
}
