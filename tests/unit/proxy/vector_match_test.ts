// The comparison of an old vector with its recomputation, in each encoding.
import assert from "node:assert/strict";
import { unpackVector } from "../../../src/proxy/apis/packed_vectors.ts";
import { differenceOf } from "../../../src/proxy/revalidation/vector_match.ts";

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
  ["base64 uint8", (vector) => [base64(Uint8Array.from(vector, (each) => 128 + each * 127))]],
  ["base64 int8", (vector) => [base64(Int8Array.from(vector, (each) => each * 127))]],
];

Deno.test("differenceOf() is small for rounding noise, and nothing else", () => {
  for (const [format, answerOf] of FORMS) {
    const json = (vector: number[]) => new TextEncoder().encode(JSON.stringify(answerOf(vector)));
    const verdictOn = (fresh: number[]) =>
      differenceOf(json([1, -0.5, 1e-4]), json(fresh), format).distance <= 0.03
        ? "same"
        : "different";
    assert.equal(verdictOn([0.98, -0.51, -1e-4]), "same", format);
    for (const other of [[1, -0.5, 0.1], [0.5, -0.25, 0], [1, -0.5, 0, 0]]) {
      assert.equal(verdictOn(other), "different", `${format} ${other}`);
    }
  }
});

Deno.test("differenceOf() finds no proof in a broken vector", () => {
  const json = (text: string) => new TextEncoder().encode(text);
  const packed = JSON.stringify([base64(Float32Array.of(1, NaN))]);
  for (const broken of ["[[0,0]]", "[[null,1]]", "[[1,NaN]]", "[[]]", "{}", packed]) {
    assert.equal(differenceOf(json("[[1,2]]"), json(broken), "base64").distance, NaN, broken);
  }
});

Deno.test("unpackVector() reads floats of one byte, and any bytes in any format", () => {
  const unpack = (bytes: number[], format: string) => [
    ...unpackVector(Uint8Array.from(bytes).toBase64(), format),
  ];
  assert.deepEqual(unpack([0x38, 0xfe, 0x01, 0x7f], "fp8_e4m3"), [1, -448, 2 ** -9, NaN]);
  assert.deepEqual(unpack([0x3c, 0xfb, 0x7c], "fp8_e5m2"), [1, -57344, Infinity]);
  for (let length = 0; length < 12; length++) {
    const bytes = Array.from({ length }, (_, i) => 251 * i);
    for (const [format, widthBytes] of [["big", 4], ["float16", 2], ["bfloat16 big", 2]] as const) {
      assert.equal(unpack(bytes, format).length, Math.floor(length / widthBytes));
    }
  }
});

Deno.test("differenceOf() finds another width only in dense vectors", () => {
  const differs = (old: string, fresh: string) =>
    differenceOf(new TextEncoder().encode(old), new TextEncoder().encode(fresh), "").hasOtherWidth;
  assert.equal(differs("[[1,2]]", "[[1,2,3]]"), true);
  assert.equal(differs("[[1,2]]", "[[1,2],[3,4]]"), false);
  assert.equal(differs('{"indices":[7],"values":[1]}', '{"indices":[7,9],"values":[1,1]}'), false);
});

Deno.test("unpackVector() reads long vectors whole, and nothing of the one before", () => {
  for (const length of [8191, 8192, 8193, 20_000, 3, 0]) {
    const floats = Float32Array.from({ length }, (_, i) => length + i);
    assert.deepEqual(unpackVector(new Uint8Array(floats.buffer).toBase64(), "base64"), floats);
  }
});
