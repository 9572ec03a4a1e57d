// The handlers of the JSON commands that only read.
import { arrayOf, compactJson } from "../../json/compact_json.ts";
import { JsonError, JsonNode, type JsonType, quotedName } from "../../json/json_node.ts";
import { indent, type Layout } from "../../json/json_operations.ts";
import { JsonOutput, type SizeLimit } from "../../json/json_output.ts";
import { createPathParser, type ParsedPath, parsePath } from "../../json/path_parser.ts";
import { isEqual, StepCounter } from "../../json/path_selection.ts";
import { JSON_COMMAND_STEPS_MAX } from "../../limits.ts";
import { atomicReplyTooLarge, SYNTAX } from "../../protocol/error_replies.ts";
import type { ValueSource } from "../../protocol/reply_writer.ts";
import { type PinnedBlock, TYPE_JSON } from "../../store/store.ts";
import type { CommandContext } from "../context/context.ts";
import { failReplyTooLarge, isReplyTooLarge } from "../context/reply_limit.ts";
import * as json from "./json_access.ts";
import {
  type Expansion,
  NEEDS_RESP3,
  readFormat,
  writeExpanded,
  writeNode,
} from "./reply_formats.ts";

const OPEN_ARRAY = 91, CLOSE_ARRAY = 93;
const NO_BYTES = new Uint8Array(0);
const LAYOUT_OPTIONS = ["INDENT", "NEWLINE", "SPACE"] as const;
/**
 * The longest INDENT, NEWLINE or SPACE text. It is limited because a reply repeats it many times.
 */
const LAYOUT_BYTES_MAX = 1024;

/** JSON.GET key [INDENT text] [NEWLINE text] [SPACE text] [FORMAT format] [path ...] */
export function get(c: CommandContext): void {
  const paths: ParsedPath[] = [], parse = c.argCount > 3 ? createPathParser() : parsePath;
  let layout: Layout | null = null, expansion: Expansion | null = null;
  for (let at = 2; at < c.argCount; at++) {
    const option = LAYOUT_OPTIONS.find((name) => c.argIs(at, name));
    if (option !== undefined) {
      if (++at === c.argCount || c.argLength(at) > LAYOUT_BYTES_MAX) throw new JsonError(SYNTAX);
      (layout ??= { INDENT: NO_BYTES, NEWLINE: NO_BYTES, SPACE: NO_BYTES })[option] = c.argBytes(
        at,
      );
    } else if (at + 1 < c.argCount && c.argIs(at, "FORMAT")) {
      if (!json.isResp3(c) && paths.length === 0) throw new JsonError(NEEDS_RESP3);
      expansion = readFormat(c, ++at, "STRING");
    } else if (!c.argIs(at, "NOESCAPE")) paths.push(parse(c.argText(at)));
  }
  if (paths.length === 0) paths.push(parsePath("."));
  const ref = c.findOfType(1, TYPE_JSON);
  if (ref === 0) c.reply.nil();
  if (ref <= 0) return;
  if (expansion !== null && json.isResp3(c)) return replyExpanded(c, paths, expansion);
  if (layout === null && paths.length === 1 && paths[0].isRoot) return replyWhole(c, paths[0]);
  json.withDocument(c, (root) => {
    const limit = json.replyLimit(c), text = serialize(root, paths, limit);
    json.writeResult(c.reply, layout === null ? text : indent(text, layout, limit));
  });
}

/** Replies with an array of matches for each path. */
function replyExpanded(
  c: CommandContext,
  paths: readonly ParsedPath[],
  expansion: Expansion,
): void {
  json.withDocument(c, (root) => {
    const steps = new StepCounter(JSON_COMMAND_STEPS_MAX);
    c.reply.array(paths.length);
    try {
      for (const path of paths) {
        const matches = path.select(root, steps);
        c.reply.array(matches.length);
        for (const node of matches) {
          if (isReplyTooLarge(c)) return failReplyTooLarge(c);
          writeExpanded(c.reply, node, expansion);
        }
      }
    } catch (error) {
      c.reply.rewind();
      throw error;
    }
  });
}

/**
 * Returns the JSON text for JSON.GET. For several paths it is an object with one member per path.
 */
function serialize(root: JsonNode, paths: readonly ParsedPath[], limit: SizeLimit): Uint8Array {
  const isLegacy = paths.every((path) => path.isLegacy);
  if (paths.length === 1) {
    const matches = paths[0].select(root);
    if (isLegacy) return firstMatch(paths[0], matches).bytes;
    const output = new JsonOutput(json.totalBytes(matches, limit) + matches.length + 2);
    writeArray(output, matches);
    return output.bytes;
  }
  const output = new JsonOutput(0, limit), steps = new StepCounter(JSON_COMMAND_STEPS_MAX);
  output.ascii("{");
  for (const path of new Set(paths)) {
    const matches = path.select(root, steps);
    output.separate();
    output.write(quotedName(path.source));
    output.ascii(":");
    if (isLegacy) output.value(firstMatch(path, matches));
    else writeArray(output, matches);
  }
  output.ascii("}");
  return output.bytes;
}

function firstMatch(path: ParsedPath, [first]: readonly JsonNode[]): JsonNode {
  if (first === undefined) throw json.noSuchPath(path);
  return first;
}

function writeArray(output: JsonOutput, nodes: readonly JsonNode[]): void {
  output.ascii("[");
  for (const node of nodes) {
    output.separate();
    output.value(node);
  }
  output.ascii("]");
}

/** Replies with the stored text without scanning it. */
function replyWhole(c: CommandContext, { isLegacy }: ParsedPath): void {
  if (isLegacy) return c.replyValue();
  if (c.openRead() < 0) return;
  const pinned = c.pinFound();
  if (pinned !== null) c.reply.bulkSource(new DocumentInArray(pinned));
  else json.writeResult(c.reply, arrayOf([c.valueCopy()]));
}

/** A pinned document wrapped in brackets, which is sent without copying. */
class DocumentInArray implements ValueSource {
  readonly lengthBytes: number;

  constructor(readonly document: PinnedBlock) {
    this.lengthBytes = document.lengthBytes + 2;
  }

  piece(offset: number, bytesMax: number): Uint8Array {
    if (offset === 0) return Uint8Array.of(OPEN_ARRAY);
    if (offset === this.lengthBytes - 1) return Uint8Array.of(CLOSE_ARRAY);
    return this.document.piece(offset - 1, Math.min(bytesMax, this.lengthBytes - 1 - offset));
  }

  release(): void {
    this.document.release();
  }
}

/** JSON.MGET key [key ...] path */
export function beginMget(c: CommandContext, keys: number): boolean {
  if (json.orError(c, () => parsePath(c.argText(c.argCount - 1))) === undefined) return false;
  c.reply.array(keys);
  return true;
}

export function mgetOne(c: CommandContext, index: number): void {
  if (c.find(index) === 0 || c.type !== TYPE_JSON) return c.reply.nil();
  const path = parsePath(c.argText(c.argCount - 1));
  // Check the reply limit here, because the engine checks it only between groups of keys.
  if (isReplyTooLarge(c)) return c.reply.error(atomicReplyTooLarge(c.services.settings));
  if (path.isRoot) return replyWhole(c, path);
  const text = json.readDocument(c);
  if (text === null) return;
  json.orError(c, () => {
    const root = JsonNode.root(text), limit = json.replyLimit(c);
    const value = path.isLegacy ? path.select(root)[0]?.bytes : serialize(root, [path], limit);
    json.writeResult(c.reply, value ?? null);
  });
}

/**
 * Replies with one result per match, or nil for a match of another type. A legacy path replies with
 * the result of its first match.
 */
function replyForMatches<Value>(
  c: CommandContext,
  path: ParsedPath,
  type: JsonType,
  resultOf: (node: JsonNode) => Value,
  write: (result: Value) => void = (result) => json.writeResult(c.reply, result as json.Result),
): void {
  const ref = c.findOfType(1, TYPE_JSON);
  if (ref === 0 && c.command.name === "json.arrindex" && path.isLegacy) throw json.noSuchPath(path);
  if (ref === 0) return path.isLegacy ? c.reply.nil() : c.reply.error(json.NO_KEY);
  if (ref < 0) return;
  json.withDocument(c, (root) => {
    const matches = path.select(root);
    if (path.isLegacy) {
      if (matches.length === 0 && type === "object") return c.reply.nil();
      const first = firstMatch(path, matches);
      if (!json.hasType(first, type)) throw json.wrongType(type, first);
      return write(resultOf(first));
    }
    const results = json.mapMatches(
      matches,
      (node) => json.hasType(node, type) ? resultOf(node) : null,
    );
    c.reply.array(results.length);
    for (const result of results) {
      if (isReplyTooLarge(c)) return failReplyTooLarge(c);
      if (result === null) c.reply.nil();
      else write(result);
    }
  });
}

/** Returns the length of a JSON string in UTF-8 bytes. */
export function stringBytes(node: JsonNode): number {
  return new TextEncoder().encode(node.string).length;
}

/** JSON.STRLEN key [path] */
export function strlen(c: CommandContext): void {
  replyForMatches(c, json.pathAt(c, 2, 3), "string", stringBytes);
}

/** JSON.ARRLEN key [path] */
export function arrlen(c: CommandContext): void {
  replyForMatches(c, json.pathAt(c, 2, 3), "array", (node) => node.length);
}

/** JSON.OBJLEN key [path] */
export function objlen(c: CommandContext): void {
  replyForMatches(c, json.pathAt(c, 2, 3), "object", (node) => node.length);
}

/** JSON.OBJKEYS key [path] */
export function objkeys(c: CommandContext): void {
  replyForMatches(c, json.pathAt(c, 2, 3), "object", namesOf, (names) => {
    c.reply.array(names.length);
    for (const name of names.children()) c.reply.bulkText(name.string);
  });
}

/** The names of an object's members, as a JSON array. */
function namesOf(object: JsonNode): JsonNode {
  const output = new JsonOutput(0);
  output.ascii("[");
  for (const { text, memberStart, nameEnd } of object.children()) {
    output.separate();
    output.write(text, memberStart, nameEnd);
  }
  output.ascii("]");
  return JsonNode.root(output.bytes);
}

/** JSON.ARRINDEX key path value [start [stop]]. A `stop` of 0 means the end. */
export function arrindex(c: CommandContext): void {
  if (c.argCount > 6) throw new JsonError(SYNTAX);
  const wanted = compactJson(c.argBytes(3)).root;
  const start = json.integerArgument(c, 4, 0), stop = json.integerArgument(c, 5, 0);
  replyForMatches(c, parsePath(c.argText(2)), "array", (node) => {
    const { length } = node;
    const from = start < 0 ? Math.max(0, length + start) : Math.min(start, length - 1);
    const to = stop <= 0 ? length + stop : stop;
    for (let i = 0, each = node.firstChild; i < to && each !== null; i++, each = each.nextSibling) {
      if (i >= from && isEqual(each, wanted, true)) return i;
    }
    return -1;
  });
}

/** JSON.TYPE key [path] */
export function type(c: CommandContext): void {
  const path = json.pathAt(c, 2, 3), ref = c.findOfType(1, TYPE_JSON);
  const reply = (result: json.Result) =>
    json.writeResult(c.reply, json.hasResp3Shapes(c) ? [result] : result);
  if (ref === 0) reply(null);
  if (ref <= 0) return;
  json.withDocument(c, (root) => {
    const types = json.mapMatches(path.select(root), (node) => node.type);
    reply(path.isLegacy ? types[0] ?? null : types);
  });
}

/** JSON.RESP key [path] */
export function resp(c: CommandContext): void {
  const path = json.pathAt(c, 2, 3), ref = c.findOfType(1, TYPE_JSON);
  if (ref === 0) c.reply.nil();
  if (ref <= 0) return;
  json.withDocument(c, (root) => {
    const matches = path.select(root);
    json.totalBytes(matches, json.replyLimit(c));
    if (!path.isLegacy) c.reply.array(matches.length);
    else if (matches.length === 0) throw json.noSuchPath(path);
    for (const node of path.isLegacy ? [matches[0]] : matches) writeNode(c.reply, node);
  });
}

/** JSON.DEBUG MEMORY key [path] */
export function debugMemory(c: CommandContext): void {
  const path = json.pathAt(c, 3, 4), ref = c.findOfType(2, TYPE_JSON);
  if (ref === 0) json.writeResult(c.reply, path.isLegacy ? 0 : []);
  if (ref <= 0) return;
  json.withDocument(c, (root) => {
    const sizes = json.mapMatches(path.select(root), ({ start, end }) => end - start);
    if (path.isLegacy && sizes.length === 0) throw json.noSuchPath(path);
    json.writeResult(c.reply, path.isLegacy ? sizes[0] : sizes);
  });
}
