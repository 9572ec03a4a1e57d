// The comparison of an old vector with its recomputation, in each encoding.
import assert from "node:assert/strict";
import { haveSameVectors } from "../../../src/proxy/retention/vector_match.ts";

const base64 = ({ buffer }: ArrayBufferView) => new Uint8Array(buffer).toBase64();
const halves = (vector: number[]) => new Uint16Array(Float32Array.from(vector).buffer);
const FORMS: [format: string, answerOf: (vector: number[]) => unknown][] = [
  ["", (vector) => [vector]],
  ["", (values) => ({ embedding: { values }, id: `${values}` })],
  ["", (vector) => ({ embeddings: { float: [vector], int8: [[1, 2]] } })],
  ["base64", (vector) => ({ data: [{ embedding: base64(Float32Array.from(vector)) }] })],
  ["base64 float16", (vector) => [base64(Float16Array.from(vector))]],
  ["base64 bfloat16", (vector) => [base64(halves(vector).filter((_, i) => i % 2))]],
  ["base64 big", (vector) => [base64(new Uint8Array(halves(vector).buffer).reverse())]],
  ["base64 int8", (vector) => [base64(Int8Array.from(vector, (each) => each * 127))]],
];

Deno.test("haveSameVectors() accepts rounding noise, and nothing else", () => {
  for (const [format, answerOf] of FORMS) {
    const json = (vector: number[]) => new TextEncoder().encode(JSON.stringify(answerOf(vector)));
    const matches = (fresh: number[]) =>
      haveSameVectors(json([1, -0.5, 1e-4]), json(fresh), format);
    assert.ok(matches([0.999, -0.501, -1e-4]), format);
    for (const other of [[1, -0.5, 0.05], [0.5, -0.25, 0], [1, -0.5, 0, 0], [1, NaN, 0], []]) {
      assert.ok(!matches(other), `${format} ${other}`);
    }
  }
});
