// Brings JSON from clients into the stored form: no blanks, no needless escapes and no duplicate names. Numbers keep
// their digits, and members their order.
import { JSON_DEPTH_MAX, jsonFault } from "../bytes/json_syntax.ts";
import { joinBytes } from "../bytes/piecewise_bytes.ts";
import { JsonError, JsonNode, quotedName, skipString } from "./json_node.ts";

const QUOTE = 34, COLON = 58, BACKSLASH = 92, OPEN_OBJECT = 123, CLOSE_OBJECT = 125;
const SLASH = 47, LETTER_U = 117;
const encoder = new TextEncoder(), decoder = new TextDecoder();

export class CompactJson {
  /** `depth` is the deepest nesting of containers. */
  constructor(readonly bytes: Uint8Array, readonly depth: number) {}

  get root(): JsonNode {
    return JsonNode.root(this.bytes);
  }

  /** The bytes, after checking that they may be stored inside this many containers. */
  at(depth: number): Uint8Array {
    if (depth + this.depth <= JSON_DEPTH_MAX) return this.bytes;
    throw new JsonError(`ERR the document would be nested more than ${JSON_DEPTH_MAX} levels deep`);
  }
}

/** Throws a JsonError if the input is not JSON. */
export function compactJson(input: Uint8Array): CompactJson {
  const fault = jsonFault(input);
  if (fault >= 0) throw new JsonError(syntaxError(input, fault));
  const output = new Uint8Array(input.length);
  /** For each open container, the hashes of its names. */
  const names: (Set<number> | null)[] = [];
  let length = 0, depthMax = 0, nameStart = 0, mayHaveDuplicates = false;
  for (let at = 0; at < input.length;) {
    const byte = input[at];
    if (byte === QUOTE) {
      const end = skipString(input, at);
      nameStart = length;
      length = copyString(input, at, end, output, length);
      at = end;
      continue;
    }
    at++;
    if (byte <= 32) continue;
    if (byte === COLON) {
      const seen = names[names.length - 1] ??= new Set(), { size } = seen;
      if (seen.add(hashOf(output, nameStart, length)).size === size) mayHaveDuplicates = true;
    } else if ((byte | 32) === OPEN_OBJECT) depthMax = Math.max(depthMax, names.push(null));
    else if ((byte | 32) === CLOSE_OBJECT) names.pop();
    output[length++] = byte;
  }
  const bytes = output.subarray(0, length);
  return new CompactJson(mayHaveDuplicates ? rebuild(JsonNode.root(bytes)) : bytes, depthMax);
}

/** Writes a value again with each name once: at its first position, with its last value. `map` may replace values. */
export function rebuild(node: JsonNode, map?: (node: JsonNode) => Uint8Array | null): Uint8Array {
  const mapped = map?.(node) ?? null;
  if (mapped !== null) return mapped;
  if (node.isArray) return arrayOf(node.children().map((child) => rebuild(child, map)));
  if (!node.isObject) return node.bytes;
  return objectOf(new Map(node.children().map((child) => [child.name, rebuild(child, map)])));
}

const [LEFT_BRACKET, RIGHT_BRACKET, LEFT_BRACE, RIGHT_BRACE, SEPARATOR, NAME_END] = [..."[]{},:"]
  .map((char) => encoder.encode(char));

export function listOf(values: readonly Uint8Array[]): Uint8Array {
  return joinBytes(values.flatMap((value, i) => i === 0 ? [value] : [SEPARATOR, value]));
}

export function arrayOf(values: readonly Uint8Array[]): Uint8Array {
  return joinBytes([LEFT_BRACKET, listOf(values), RIGHT_BRACKET]);
}

export function memberOf(name: string, value: Uint8Array): Uint8Array {
  return joinBytes([quotedName(name), NAME_END, value]);
}

export function objectOf(members: ReadonlyMap<string, Uint8Array>): Uint8Array {
  const list = listOf([...members].map(([name, value]) => memberOf(name, value)));
  return joinBytes([LEFT_BRACE, list, RIGHT_BRACE]);
}

/** Returns the new length of the output. A string never grows. */
function copyString(
  input: Uint8Array,
  start: number,
  end: number,
  output: Uint8Array,
  from: number,
): number {
  let length = from;
  for (let at = start; at < end; at++) {
    if ((output[length++] = input[at]) !== BACKSLASH) continue;
    const escaped = output[length++] = input[++at];
    if (escaped !== LETTER_U && escaped !== SLASH) continue;
    const text = JSON.stringify(JSON.parse(decoder.decode(input.slice(start, end))));
    return from + encoder.encodeInto(text, output.subarray(from)).written;
  }
  return length;
}

/** FNV-1a. A collision only costs time. */
function hashOf(bytes: Uint8Array, start: number, end: number): number {
  let hash = 0x811c9dc5 | 0;
  for (let at = start; at < end; at++) hash = Math.imul(hash ^ bytes[at], 0x01000193);
  return hash;
}

function syntaxError(input: Uint8Array, fault: number): string {
  if (fault >= input.length) return `ERR invalid JSON: unexpected end at byte ${fault}`;
  const hint = (input[fault] | 32) === OPEN_OBJECT ? ` or more than ${JSON_DEPTH_MAX} levels` : "";
  return `ERR invalid JSON: unexpected character${hint} at byte ${fault}`;
}
