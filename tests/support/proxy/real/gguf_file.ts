// A writer of GGUF version 3, the model format of llama.cpp and Ollama.
//
//   "GGUF" · version · tensor count · property count · properties · tensor descriptions · tensors
import { Buffer } from "node:buffer";

/** A number is written as u32 if it is an integer, and otherwise as f32. */
export type Property = string | number | string[] | Int32Array | Float32Array;
/** The rows of a matrix. A single row is a vector. Rows are multiples of ALIGNMENT_BYTES. */
export type Tensor = readonly Float32Array[];

const VERSION = 3, ALIGNMENT_BYTES = 32, F32_TENSOR = 0;
const TYPE = { u32: 4, i32: 5, f32: 6, string: 8, array: 9 };

const bytesOf = (array: ArrayBufferView): Uint8Array => new Uint8Array(array.buffer);
const u32 = (value: number) => bytesOf(Uint32Array.of(value));
const u64 = (value: number) => bytesOf(BigUint64Array.of(BigInt(value)));
const text = (value: string) => Buffer.concat([u64(Buffer.byteLength(value)), Buffer.from(value)]);

export function ggufFile(
  properties: Record<string, Property>,
  tensors: Record<string, Tensor>,
): Uint8Array {
  const counts = [tensors, properties].map((each) => u64(Object.keys(each).length));
  const parts = [Buffer.from("GGUF"), u32(VERSION), ...counts];
  for (const [name, value] of Object.entries(properties)) parts.push(text(name), ...typed(value));
  let offset = 0;
  for (const [name, rows] of Object.entries(tensors)) {
    const shape = rows.length === 1 ? [rows[0].length] : [rows[0].length, rows.length];
    parts.push(text(name), u32(shape.length), ...shape.map(u64), u32(F32_TENSOR), u64(offset));
    offset += rows.length * rows[0].byteLength;
  }
  const header = Buffer.concat(parts);
  const padding = new Uint8Array(-header.length & (ALIGNMENT_BYTES - 1));
  return Buffer.concat([header, padding, ...Object.values(tensors).flat().map(bytesOf)]);
}

function typed(value: Property): Uint8Array[] {
  if (typeof value === "string") return [u32(TYPE.string), text(value)];
  if (typeof value === "number") {
    if (Number.isInteger(value)) return [u32(TYPE.u32), u32(value)];
    return [u32(TYPE.f32), bytesOf(Float32Array.of(value))];
  }
  const header = (type: number) => [u32(TYPE.array), u32(type), u64(value.length)];
  if (Array.isArray(value)) return [...header(TYPE.string), ...value.map(text)];
  return [...header(value instanceof Int32Array ? TYPE.i32 : TYPE.f32), bytesOf(value)];
}
