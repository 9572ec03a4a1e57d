// Decodes an answer of Triton, KServe or MLServer whose tensors follow its JSON as little-endian bytes.
import { latin1 } from "../../bytes/latin1.ts";
import { isObject, parseJson } from "../messages/json_spans.ts";
import { SHAPED_BYTES_MAX } from "../resources/proxy_limits.ts";

type NumberType = readonly [widthBytes: number, read: (view: DataView, at: number) => number];

/** They take 8 MB. Of an answer with more numbers, only evenly spaced ones are read. */
const NUMBERS_MAX: number = 2 ** 20;
const float: DataView = new DataView(new ArrayBuffer(4));
const NUMBER_TYPES: ReadonlyMap<unknown, NumberType> = new Map<string, NumberType>([
  ["BOOL", [1, (view, at) => view.getUint8(at)]],
  ["UINT8", [1, (view, at) => view.getUint8(at)]],
  ["UINT16", [2, (view, at) => view.getUint16(at, true)]],
  ["UINT32", [4, (view, at) => view.getUint32(at, true)]],
  ["UINT64", [8, (view, at) => Number(view.getBigUint64(at, true))]],
  ["INT8", [1, (view, at) => view.getInt8(at)]],
  ["INT16", [2, (view, at) => view.getInt16(at, true)]],
  ["INT32", [4, (view, at) => view.getInt32(at, true)]],
  ["INT64", [8, (view, at) => Number(view.getBigInt64(at, true))]],
  ["FP16", [2, (view, at) => view.getFloat16(at, true)]],
  ["BF16", [2, readBfloat16]],
  ["FP32", [4, (view, at) => view.getFloat32(at, true)]],
  ["FP64", [8, (view, at) => view.getFloat64(at, true)]],
]);

/**
 * Returns the answer's JSON, with each binary output's values in its `data`. Values that are not
 * finite numbers become text. Returns undefined unless the JSON describes the rest of the body.
 */
export function withTensorData(body: Uint8Array, jsonBytes: number): unknown {
  if (jsonBytes > Math.min(body.length, SHAPED_BYTES_MAX)) return undefined;
  const answer = parseJson(body.subarray(0, jsonBytes));
  if (!isObject(answer) || !Array.isArray(answer.outputs)) return undefined;
  const outputs: unknown[] = [];
  let start = jsonBytes;
  for (const output of answer.outputs) {
    const bytes: unknown = output?.parameters?.binary_data_size ?? 0;
    if (typeof bytes !== "number" || !Number.isInteger(bytes)) return undefined;
    if (bytes < 0 || start + bytes > body.length) return undefined;
    const tensor = body.subarray(start, start + bytes);
    const data = valuesOf(tensor, output?.datatype, body.length - jsonBytes);
    outputs.push(bytes === 0 ? output : { ...output, data });
    start += bytes;
  }
  return start === body.length ? { ...answer, outputs } : undefined;
}

/** `allBytes` is the size of all of the answer's tensors. */
function valuesOf(tensor: Uint8Array, datatype: unknown, allBytes: number): (number | string)[] {
  const type = NUMBER_TYPES.get(datatype);
  if (type === undefined || tensor.length % type[0] !== 0) return [latin1(tensor)];
  const [widthBytes, read] = type;
  const stepBytes = widthBytes * Math.ceil(allBytes / widthBytes / NUMBERS_MAX);
  const view = new DataView(tensor.buffer, tensor.byteOffset, tensor.length);
  const values: (number | string)[] = [];
  for (let at = 0; at < tensor.length; at += stepBytes) {
    const value = read(view, at);
    values.push(Number.isFinite(value) ? value : `${value}`);
  }
  return values;
}

/** Its bits are the upper half of a float32. */
function readBfloat16(view: DataView, at: number): number {
  float.setUint16(0, view.getUint16(at, true));
  return float.getFloat32(0);
}
