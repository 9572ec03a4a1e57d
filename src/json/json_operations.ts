// Computations on JSON values: merge patches, arithmetic, rounding and indentation.
import { skipBlanks, skipString } from "../bytes/json_skipping.ts";
import { joinBytes } from "../bytes/piecewise_bytes.ts";
import { rebuild } from "./compact_json.ts";
import { JsonError, JsonNode } from "./json_node.ts";
import { JsonOutput, type SizeLimit } from "./json_output.ts";
import { MemberIndex } from "./member_index.ts";
import type { TextEdits } from "./text_edits.ts";

const COMMA = Uint8Array.of(44);
const ADDED_START_BYTES = 64;

/** RFC 7396. `target` is null if there is no value yet. */
export function mergePatch(target: JsonNode | null, patch: JsonNode): Uint8Array {
  if (!patch.isObject) return patch.bytes;
  const output = new JsonOutput(
    patch.end - patch.start + (target === null ? 0 : target.end - target.start),
  );
  writeMerged(output, target, patch);
  return output.bytes;
}

/** Like `mergePatch()`, as edits that leave the other members of an object in place. */
export function mergeByEdits(edits: TextEdits, target: JsonNode, patch: JsonNode): void {
  if (!target.isObject || !patch.isObject) return edits.replace(target, mergePatch(null, patch));
  const changes = new MemberIndex(patch);
  let isEmptied = true;
  for (const member of target.children()) {
    const change = changes.find(member);
    if (change?.type === "null") edits.remove(member);
    else {
      isEmptied = false;
      if (change !== null) mergeByEdits(edits, member, change);
    }
  }
  const added = new JsonOutput(ADDED_START_BYTES);
  added.ascii("{");
  writeNewMembers(added, patch, changes);
  if (!isEmptied && added.length > 1) edits.insert(target.end - 1, COMMA);
  edits.insert(target.end - 1, added.bytes.subarray(1));
}

/** Returns the value with the patch applied to each nested value whose offset is in `starts`. */
export function mergeInside(
  node: JsonNode,
  starts: ReadonlySet<number>,
  patch: JsonNode,
): JsonNode {
  if (starts.size === 0) return node;
  return JsonNode.root(rebuild(node, (inner, output) => {
    if (inner === node || !starts.has(inner.start)) return false;
    writeMerged(output, mergeInside(inner, starts, patch), patch);
    return true;
  }));
}

function writeMerged(output: JsonOutput, target: JsonNode | null, patch: JsonNode): void {
  if (!patch.isObject) return output.value(patch);
  const changes = new MemberIndex(patch);
  output.ascii("{");
  for (const member of target?.isObject ? target.children() : []) {
    const change = changes.find(member);
    if (change?.type === "null") continue;
    output.name(member);
    if (change === null) output.value(member);
    else writeMerged(output, member, change);
  }
  writeNewMembers(output, patch, changes);
  output.ascii("}");
}

function writeNewMembers(output: JsonOutput, patch: JsonNode, changes: MemberIndex): void {
  for (const change of patch.children()) {
    if (change.type === "null" || changes.wasFound(change)) continue;
    output.name(change);
    writeMerged(output, null, change);
  }
}

export type Operator = "+" | "*" | "**";

/** Applies an operator, and returns the result as JSON text. Two integers give an integer. */
export function calculate(left: JsonNode, operator: Operator, right: JsonNode): string {
  const a = left.integer, b = right.integer;
  if (a === null || b === null || operator === "**" && b < 0n) {
    const x = Number(left.source), y = Number(right.source);
    return floatText(operator === "+" ? x + y : operator === "*" ? x * y : x ** y);
  }
  if (operator !== "**" || b <= 64n || a * a <= 1n) {
    const result = operator === "+" ? a + b : operator === "*" ? a * b : a ** b;
    // As in RedisJSON, a signed integer becomes unsigned only as an element of an array.
    const mayBeUnsigned = left.parent?.isArray || a >= 2n ** 63n || b >= 2n ** 63n;
    const fits = BigInt.asIntN(64, result) === result ||
      mayBeUnsigned && BigInt.asUintN(64, result) === result;
    if (fits) return String(result);
  }
  throw new JsonError("ERR numeric overflow");
}

function floatText(value: number): string {
  if (!Number.isFinite(value)) throw new JsonError("ERR result is not a number");
  const text = (Math.abs(value) >= 1e16 ? value.toExponential() : String(value)).replace("e+", "e");
  return /[.e]/.test(text) ? text : `${text}.0`;
}

const bits = new Uint32Array(1), float = new Float32Array(bits.buffer);

/** The rounding function for each type of JSON.SET's FPHA option. */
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

/**
 * Rounds the arrays of numbers in a value to floats. Each gets the fewest digits that identify it in
 * that precision.
 */
export function roundFloatArrays(root: JsonNode, round: (value: number) => number): Uint8Array {
  return rebuild(root, (node, output) => {
    if (!node.isArray || !node.children().every(({ isNumber }) => isNumber)) return false;
    output.ascii("[");
    for (const { source } of node.children()) {
      const value = round(Number(source));
      if (!Number.isFinite(value)) throw new JsonError("ERR value out of range for the FPHA type");
      let digits = 1;
      while (round(Number(value.toPrecision(digits))) !== value) digits++;
      output.separate();
      output.ascii(floatText(Number(value.toPrecision(digits))));
    }
    output.ascii("]");
    return true;
  });
}

/** The options of JSON.GET. */
export interface Layout {
  INDENT: Uint8Array;
  NEWLINE: Uint8Array;
  SPACE: Uint8Array;
}

/** Formats JSON with the given whitespace. Throws a JsonError if the result exceeds the limit. */
export function indent(text: Uint8Array, layout: Layout, limit: SizeLimit): Uint8Array {
  const lineStarts = [layout.NEWLINE];
  const output = new JsonOutput(Math.min(text.length * 2, limit.bytesMax), limit);
  let depth = 0;
  const newLine = () =>
    output.write(lineStarts[depth] ??= joinBytes([lineStarts[depth - 1], layout.INDENT]));
  for (let at = skipBlanks(text, 0), last = ""; at < text.length;) {
    const char = String.fromCharCode(text[at]), end = char === '"' ? skipString(text, at) : at + 1;
    const isAfterOpening = last === "[" || last === "{", isClosing = char === "]" || char === "}";
    if (isAfterOpening !== isClosing) depth += isClosing ? -1 : 1;
    if (isAfterOpening !== isClosing || last === ",") newLine();
    output.write(text, at, end);
    if (char === ":") output.write(layout.SPACE);
    last = char;
    at = skipBlanks(text, end);
  }
  return output.bytes;
}
