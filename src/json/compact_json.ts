// Converts JSON from clients to the stored form, without whitespace, needless escapes or duplicate
// names. Numbers keep their digits, and members their order.
import { skipString } from "../bytes/json_skipping.ts";
import { JSON_DEPTH_MAX, jsonErrorOffset } from "../bytes/json_syntax.ts";
import { joinBytes } from "../bytes/piecewise_bytes.ts";
import { JsonError, JsonNode, quotedName } from "./json_node.ts";
import { JsonOutput } from "./json_output.ts";
import { MemberIndex } from "./member_index.ts";

const QUOTE = 34, COLON = 58, BACKSLASH = 92, OPEN_OBJECT = 123, CLOSE_OBJECT = 125;
const SLASH = 47, LETTER_U = 117;
/**
 * The most names of one object that are checked for duplicates while it is copied. A larger object
 * is checked afterwards, which takes less memory.
 */
const HASHED_NAMES_MAX = 16_384;
const encoder = new TextEncoder(), decoder = new TextDecoder();

export class CompactJson {
  /** `depth` is the deepest nesting of containers. */
  constructor(readonly bytes: Uint8Array, readonly depth: number) {}

  get root(): JsonNode {
    return JsonNode.root(this.bytes);
  }

  /**
   * Returns the text, to be stored `depth` levels deep in a document. Throws a JsonError if the
   * document would then be nested too deeply.
   */
  at(depth: number): Uint8Array {
    if (depth + this.depth <= JSON_DEPTH_MAX) return this.bytes;
    throw new JsonError(
      `ERR recursion limit exceeded: the document would be nested more than ${JSON_DEPTH_MAX} levels deep`,
    );
  }
}

/** Converts JSON to the stored form. Throws a JsonError if the input is not JSON. */
export function compactJson(input: Uint8Array): CompactJson {
  const fault = jsonErrorOffset(input);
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
    if (byte === COLON && !mayHaveDuplicates) {
      const seen = names[names.length - 1] ??= new Set(), { size } = seen;
      seen.add(hashOf(output, nameStart, length));
      mayHaveDuplicates = seen.size === size || size === HASHED_NAMES_MAX;
    } else if ((byte | 32) === OPEN_OBJECT) depthMax = Math.max(depthMax, names.push(null));
    else if ((byte | 32) === CLOSE_OBJECT) names.pop();
    output[length++] = byte;
  }
  const bytes = output.subarray(0, length);
  return new CompactJson(mayHaveDuplicates ? rebuild(JsonNode.root(bytes)) : bytes, depthMax);
}

/** Writes a replacement for a value and returns true, or returns false to keep the value. */
export type Replacer = (node: JsonNode, output: JsonOutput) => boolean;

/** Writes a value again with each name once: at its first position, with its last value. */
export function rebuild(root: JsonNode, replace?: Replacer): Uint8Array {
  const output = new JsonOutput(root.end - root.start);
  const write = (node: JsonNode): void => {
    if (replace?.(node, output)) return;
    if (!node.isArray && !node.isObject) return output.value(node);
    const members = node.isObject ? new MemberIndex(node) : null;
    output.ascii(members === null ? "[" : "{");
    for (let child = node.firstChild; child !== null; child = child.nextSibling) {
      if (members?.wasFound(child)) continue;
      if (members === null) output.separate();
      else output.name(child);
      write(members?.find(child) ?? child);
    }
    output.ascii(members === null ? "]" : "}");
  };
  write(root);
  return output.bytes;
}

const [LEFT_BRACKET, RIGHT_BRACKET, SEPARATOR, NAME_END] = [..."[],:"]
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

/** Copies a string without needless escapes, so it never grows. Returns the output's new length. */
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
