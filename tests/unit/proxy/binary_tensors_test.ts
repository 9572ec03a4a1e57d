// How tensors that follow their JSON as bytes are decoded and compared.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { LISTED } from "../../../src/proxy/apis/api_table.ts";
import { withTensorData } from "../../../src/proxy/apis/binary_tensors.ts";
import {
  type Content,
  contentOf,
  distanceBetween,
} from "../../../src/proxy/revalidation/answer_match.ts";
import { SEED } from "../../support/seed.ts";
import { randomFrom } from "../../support/store/store_access.ts";

type Tensor = readonly [datatype: string, values: ArrayBufferView];
type Answer = [body: Uint8Array, jsonBytes: number];

function answerOf(tensors: readonly Tensor[], fields: object = {}): Answer {
  const outputs = tensors.map(([datatype, { byteLength }]) => ({
    datatype,
    parameters: { binary_data_size: byteLength },
  }));
  const json = Buffer.from(JSON.stringify({ outputs, ...fields }));
  const data = tensors.map(([, values]) => new Uint8Array(values.buffer));
  return [Buffer.concat([json, ...data]), json.length];
}

function dataOf(answer: Answer): unknown[][] | undefined {
  const decoded = withTensorData(...answer) as { outputs: { data: unknown[] }[] } | undefined;
  return decoded?.outputs.map(({ data }) => data);
}

function read([body, jsonBytes]: Answer): Content {
  const steps = contentOf({ body, jsonBytes, type: "application/octet-stream", named: "" }, LISTED);
  while (true) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}

function floats(...values: number[]): Answer {
  return answerOf([["FP32", Float32Array.from(values)]]);
}

Deno.test("withTensorData() reads each datatype, at any alignment", () => {
  const table: [...Tensor, unknown[]][] = [
    ["BOOL", Uint8Array.of(1, 0, 1), [1, 0, 1]],
    ["UINT8", Uint8Array.of(255), [255]],
    ["UINT16", Uint16Array.of(65_534), [65_534]],
    ["UINT32", Uint32Array.of(2 ** 32 - 2), [2 ** 32 - 2]],
    ["UINT64", BigUint64Array.of(2n ** 63n), [2 ** 63]],
    ["INT8", Int8Array.of(-2), [-2]],
    ["INT16", Int16Array.of(-300), [-300]],
    ["INT32", Int32Array.of(-70_000), [-70_000]],
    ["INT64", BigInt64Array.of(-5n, 7n), [-5, 7]],
    ["FP16", Float16Array.of(1.5, Infinity), [1.5, "Infinity"]],
    ["BF16", Uint16Array.of(0x3fc0, 0xc000), [1.5, -2]],
    ["FP32", Float32Array.of(0.25, NaN), [0.25, "NaN"]],
    ["FP64", Float64Array.of(0.1), [0.1]],
    ["BYTES", Uint8Array.of(1, 0, 0, 0, 255), ["\x01\0\0\0\xff"]],
    ["FP32", Uint8Array.of(97, 98, 99), ["abc"]],
  ];
  const answer = answerOf(table.map(([datatype, values]) => [datatype, values]));
  assert.deepEqual(dataOf(answer), table.map(([, , data]) => data));
});

Deno.test("withTensorData() keeps the outputs that are in the JSON", () => {
  const outputs = [{ data: [7] }, { datatype: "INT8", parameters: { binary_data_size: 1 } }];
  assert.deepEqual(dataOf(answerOf([["INT8", Int8Array.of(8)]], { outputs })), [[7], [8]]);
});

Deno.test("withTensorData() reads a million numbers at most, from all of a tensor", () => {
  const [data] = dataOf(answerOf([["UINT8", new Uint8Array(3 * 2 ** 20).fill(1, -3)]]))!;
  assert.deepEqual([data.length, data.at(-1)], [2 ** 20, 1]);
});

Deno.test("withTensorData() refuses sizes that do not add up", () => {
  for (const sizes of [[3], [5], [8, -4], [1.5, 2.5], ["4"]]) {
    const outputs = sizes.map((size) => ({ parameters: { binary_data_size: size } }));
    assert.equal(dataOf(answerOf([["FP32", Float32Array.of(1)]], { outputs })), undefined);
  }
  assert.equal(dataOf(answerOf([], { outputs: 1 })), undefined);
});

Deno.test("binary tensors match within the precision of JSON, whatever their ID", () => {
  const stored = read(floats(1234.1, 0.5));
  const withId = answerOf([["FP32", Float32Array.of(1234.11, 0.5)]], { id: "other" });
  assert.equal(distanceBetween(stored, read(withId)), 0);
  for (const other of [floats(1235.1, 0.5), floats(1234.1, NaN), floats(1234.1)]) {
    assert.ok(distanceBetween(stored, read(other)) > 0);
  }
});

Deno.test("a damaged answer equals itself, and is compared byte by byte if it cannot be read", () => {
  const { below } = randomFrom(SEED);
  const [whole, jsonBytes] = answerOf([
    ["FP16", Float16Array.of(1, 2)],
    ["BYTES", Int8Array.of(3)],
  ]);
  for (let i = 0; i < 3000; i++) {
    const body = Uint8Array.from(whole.subarray(0, whole.length - below(2) * below(9)));
    body[below(body.length)] = below(2) ? below(256) : 48 + below(10);
    const answer: Answer = [body, jsonBytes + below(2) * (below(21) - 10)];
    assert.equal(distanceBetween(read(answer), read(answer)), 0);
    if (withTensorData(...answer) !== undefined) continue;
    const other: Answer = [body.with(-1, body.at(-1)! ^ 128), answer[1]];
    assert.ok(distanceBetween(read(answer), read(other)) > 0);
  }
});
