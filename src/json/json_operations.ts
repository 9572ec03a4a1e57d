// Computations on JSON values: merge patches, arithmetic, rounding and indentation.
import { joinBytes } from "../bytes/piecewise_bytes.ts";
import { arrayOf, objectOf, rebuild } from "./compact_json.ts";
import { JsonError, type JsonNode, skipBlanks, skipString } from "./json_node.ts";

const encoder = new TextEncoder();

/** RFC 7396. `target` is null if there is no value yet. */
export function mergePatch(target: JsonNode | null, patch: JsonNode): Uint8Array {
  if (!patch.isObject) return patch.bytes;
  const old = new Map((target?.isObject ? target.children() : []).map((each) => [each.name, each]));
  const members = new Map([...old].map(([name, { bytes }]) => [name, bytes]));
  for (const change of patch.children()) {
    const { name } = change;
    if (change.type === "null") members.delete(name);
    else members.set(name, mergePatch(old.get(name) ?? null, change));
  }
  return objectOf(members);
}

export type Operator = "+" | "*" | "**";

/** The result as JSON text. It is an integer if both operands are. */
export function calculate(left: JsonNode, operator: Operator, right: JsonNode): string {
  const a = left.integer, b = right.integer;
  if (a === null || b === null || operator === "**" && b < 0n) {
    const x = Number(left.source), y = Number(right.source);
    return floatText(operator === "+" ? x + y : operator === "*" ? x * y : x ** y);
  }
  if (operator !== "**" || b <= 64n || a * a <= 1n) {
    const result = operator === "+" ? a + b : operator === "*" ? a * b : a ** b;
    if (BigInt.asIntN(64, result) === result) return String(result);
  }
  throw new JsonError("ERR numeric overflow");
}

function floatText(value: number): string {
  if (!Number.isFinite(value)) throw new JsonError("ERR result is not a number");
  const text = String(value).replace("e+", "e");
  return /[.e]/.test(text) ? text : `${text}.0`;
}

const bits = new Uint32Array(1), float = new Float32Array(bits.buffer);

/** The types of JSON.SET's FPHA option. */
export const FLOAT_ROUNDINGS: ReadonlyMap<string, (value: number) => number> = new Map([
  ["FP64", (value: number) => value],
  ["FP32", Math.fround],
  ["FP16", Math.f16round],
  ["BF16", (value: number) => {
    float[0] = value;
    bits[0] = (bits[0] + 0x7fff + (bits[0] >>> 16 & 1)) & 0xffff0000;
    return float[0];
  }],
]);

/** Rounds the arrays of floats in a value. Each number gets the fewest digits that identify it in that precision. */
export function roundFloatArrays(root: JsonNode, round: (value: number) => number): Uint8Array {
  return rebuild(root, (node) => {
    const elements = node.isArray ? node.children() : [];
    const isFloats = elements.every(({ isNumber }) => isNumber) &&
      elements.some(({ integer }) => integer === null);
    if (!isFloats) return null;
    return arrayOf(elements.map(({ source }) => {
      const value = round(Number(source));
      if (!Number.isFinite(value)) throw new JsonError("ERR value out of range for the FPHA type");
      let digits = 1;
      while (round(Number(value.toPrecision(digits))) !== value) digits++;
      return encoder.encode(floatText(Number(value.toPrecision(digits))));
    }));
  });
}

/** The options of JSON.GET. */
export interface Layout {
  INDENT: Uint8Array;
  NEWLINE: Uint8Array;
  SPACE: Uint8Array;
}

/** Throws a JsonError if the result would exceed `bytesMax`. */
export function indent(text: Uint8Array, layout: Layout, bytesMax: number): Uint8Array {
  const lineStarts = [layout.NEWLINE];
  let output = new Uint8Array(text.length * 2), length = 0, depth = 0;
  const write = (bytes: Uint8Array) => {
    if (length + bytes.length > bytesMax) throw replyTooLong(bytesMax);
    if (length + bytes.length > output.length) {
      const old = output;
      (output = new Uint8Array((length + bytes.length) * 2)).set(old);
    }
    output.set(bytes, length);
    length += bytes.length;
  };
  const newLine = () =>
    write(lineStarts[depth] ??= joinBytes([lineStarts[depth - 1], layout.INDENT]));
  for (let at = skipBlanks(text, 0), last = ""; at < text.length;) {
    const char = String.fromCharCode(text[at]), end = char === '"' ? skipString(text, at) : at + 1;
    const isAfterOpening = last === "[" || last === "{", isClosing = char === "]" || char === "}";
    if (isAfterOpening !== isClosing) depth += isClosing ? -1 : 1;
    if (isAfterOpening !== isClosing || last === ",") newLine();
    write(text.subarray(at, end));
    if (char === ":") write(layout.SPACE);
    last = char;
    at = skipBlanks(text, end);
  }
  return output.subarray(0, length);
}

export function replyTooLong(bytesMax: number): JsonError {
  return new JsonError(`ERR the reply would be longer than ${bytesMax} bytes (proto-max-bulk-len)`);
}
