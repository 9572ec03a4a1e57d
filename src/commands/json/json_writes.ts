// The JSON commands that write. Each function parses its command's arguments into an update.
import { CompactJson, compactJson, listOf, memberOf } from "../../json/compact_json.ts";
import { JsonError, JsonNode, type JsonType } from "../../json/json_node.ts";
import * as operations from "../../json/json_operations.ts";
import { createPathParser, type ParsedPath, parsePath } from "../../json/path_parser.ts";
import { select } from "../../json/path_selection.ts";
import { outermost, type TextEdits } from "../../json/text_edits.ts";
import { GATHERED_VALUE_BYTES_MIN } from "../../limits.ts";
import { OUT_OF_MEMORY, SYNTAX, wrongArity } from "../../protocol/error_replies.ts";
import type { ChangeEvent } from "../../store/store.ts";
import type { CommandContext } from "../context/context.ts";
import * as json from "./json_access.ts";
import { stringBytes } from "./json_reads.ts";
import {
  type Change,
  documentTooLong,
  type Draft,
  type Reply,
  type Update,
} from "./json_update.ts";
import { NEEDS_RESP3, readFormat, writeExpanded, writeNode } from "./reply_formats.ts";

const NOT_AT_ROOT = "ERR new objects must be created at the root";
const OK: Reply = (reply) => reply.ok(), NIL: Reply = (reply) => reply.nil();
const encoder = new TextEncoder();

function singleKeyUpdate(event: ChangeEvent, apply: Change["apply"], isBlind = false): Update {
  return { event, changes: [{ keyIndex: 1, isBlind, apply }] };
}

/** JSON.SET key path value [NX | XX] [FPHA type] */
export function set(c: CommandContext): Update {
  let condition = "", round: ((value: number) => number) | undefined;
  for (let at = 4; at < c.argCount; at++) {
    const option = c.argText(at).toUpperCase();
    if (option === "FPHA") {
      if (++at === c.argCount) throw new JsonError(wrongArity("json.set"));
      round = operations.FLOAT_ROUNDINGS.get(c.argText(at).toUpperCase());
      if (round === undefined) {
        throw new JsonError("ERR invalid FPHA type: expected BF16, FP16, FP32 or FP64");
      }
    } else if (condition === "" && (option === "NX" || option === "XX")) condition = option;
    else throw new JsonError(SYNTAX);
  }
  const path = json.pathAt(c, 2), parsed = compactJson(c.argBytes(3));
  const value = round === undefined
    ? parsed
    : new CompactJson(operations.roundFloatArrays(parsed.root, round), parsed.depth);
  return singleKeyUpdate(
    "json.set",
    (draft) => assign(draft, path, value, condition) ? OK : NIL,
    path.isRoot,
  );
}

/**
 * Replaces the matches, or else adds the member that the path ends with. Returns whether anything
 * was set.
 */
function assign(draft: Draft, path: ParsedPath, value: CompactJson, condition: string): boolean {
  const { root, edits } = draft;
  if (path.isRoot) {
    if (condition === (root === null ? "XX" : "NX")) return false;
    draft.whole = value.bytes;
    return true;
  }
  if (root === null) throw new JsonError(NOT_AT_ROOT);
  const matches = path.select(root, draft.steps);
  if (matches.length === 0) return condition !== "XX" && addMember(draft, path, value);
  if (condition === "NX") return false;
  for (const node of outermost(matches)) edits.replace(node, value.at(node.depth));
  return true;
}

function addMember({ root, edits }: Draft, path: ParsedPath, value: CompactJson): boolean {
  const isStatic = path.segments.every(({ isDeep, selectors: [{ kind }, other] }) =>
    !isDeep && other === undefined && (kind === "name" || kind === "index")
  );
  if (!isStatic) throw new JsonError("ERR wrong static path");
  const [last] = path.segments.at(-1)!.selectors;
  if (last.kind !== "name") throw new JsonError("ERR array index out of range");
  const [parent] = select(root!, path.segments.slice(0, -1));
  if (parent?.isObject) edits.append(parent, memberOf(last.name, value.at(parent.depth + 1)));
  return !edits.isEmpty;
}

/** JSON.MSET key path value [key path value ...] */
export function mset(c: CommandContext): Update {
  if (c.argCount % 3 !== 1) throw new JsonError(wrongArity("json.mset"));
  const changes: Change[] = [], parse = createPathParser();
  for (let keyIndex = 1; keyIndex < c.argCount; keyIndex += 3) {
    const path = parse(c.argText(keyIndex + 1)), value = compactJson(c.argBytes(keyIndex + 2));
    const apply = (draft: Draft) => {
      if (!assign(draft, path, value, "")) throw json.noSuchPath(path);
      return OK;
    };
    changes.push({ keyIndex, isBlind: path.isRoot, apply });
  }
  return { event: "json.mset", changes };
}

/** JSON.MERGE rewrites a value that is at most this many times as long as the patch. */
const MERGE_EDIT_FACTOR = 8;

/** JSON.MERGE key path value */
export function merge(c: CommandContext): Update {
  const path = json.pathAt(c, 2),
    patch = compactJson(c.argBytes(3)),
    deletes = patch.root.type === "null";
  const merged = (node: JsonNode | null) =>
    new CompactJson(operations.mergePatch(node, patch.root), patch.depth);
  // Edits let the WAL skip the unchanged members, but each takes more memory than its text.
  const isEditedInPlace = ({ start, end }: JsonNode): boolean =>
    patch.root.isObject && end - start > patch.bytes.length * MERGE_EDIT_FACTOR;
  return singleKeyUpdate("json.merge", (draft) => {
    const { root, edits } = draft;
    if (path.isRoot && root !== null && isEditedInPlace(root)) {
      operations.mergeByEdits(edits, root, patch.root);
    } else if (path.isRoot) draft.whole = merged(root).bytes;
    else if (root === null) throw new JsonError(NOT_AT_ROOT);
    else {
      const all = path.select(root), matches = outermost(all);
      if (matches.length === 0) return deletes || addMember(draft, path, merged(null)) ? OK : NIL;
      const { valueBytesMax, maxmemoryBytes } = c.services.settings;
      // A patch that is not an object replaces the whole match, including any matches nested in it.
      const inner = patch.root.isObject && all.length > matches.length ? all : [];
      const starts = new Set(inner.map(({ start }) => start));
      for (const { depth } of inner) patch.at(depth);
      if (patch.bytes.length * (starts.size || matches.length) > valueBytesMax) {
        throw documentTooLong();
      }
      // Limit the total size of the results, because each match gets its own copy of the patch.
      let bytesLeft = Math.max(maxmemoryBytes, GATHERED_VALUE_BYTES_MIN);
      for (const node of matches) {
        if (deletes && node.parent!.isObject) edits.remove(node);
        else if (starts.size === 0 && isEditedInPlace(node)) {
          patch.at(node.depth);
          operations.mergeByEdits(edits, node, patch.root);
        } else {
          const value = merged(operations.mergeInside(node, starts, patch.root)).at(node.depth);
          if (patch.root.isObject && (bytesLeft -= value.length) < 0) {
            throw new JsonError(OUT_OF_MEMORY);
          }
          edits.replace(node, value);
        }
      }
    }
    return OK;
  });
}

/** JSON.DEL key [path]. The key is deleted if the root is deleted or becomes empty. */
export function del(c: CommandContext): Update {
  const path = json.pathAt(c, 2, 3);
  return singleKeyUpdate("json.del", (draft) => {
    const matches = draft.root === null ? [] : outermost(path.select(draft.root));
    const isEmptied = matches.length > 0 &&
      (path.isRoot ||
        matches.every(({ depth }) => depth === 1) && matches.length === draft.root!.length);
    if (isEmptied) draft.whole = null;
    else for (const node of matches) draft.edits.remove(node);
    return (reply) => reply.integer(matches.length);
  }, path.isRoot);
}

/** JSON.CLEAR key [path] */
export function clear(c: CommandContext): Update {
  const path = json.pathAt(c, 2, 3);
  return singleKeyUpdate("json.clear", ({ root, edits }) => {
    if (root === null) throw new JsonError(json.NO_KEY);
    const cleared = outermost(path.select(root)).filter((node) =>
      node.isNumber ? Number(node.source) !== 0 : (node.isArray || node.isObject) && !node.isEmpty
    );
    for (const node of cleared) {
      edits.replace(node, node.isNumber ? "0" : node.isArray ? "[]" : "{}");
    }
    return (reply) => reply.integer(cleared.length);
  });
}

/**
 * Applies `change` once to each match of the given type. The reply has one result per match, or for
 * a legacy path the result of the last match that was changed.
 */
function changeEach<Result extends json.Result>(
  event: ChangeEvent,
  path: ParsedPath,
  type: JsonType,
  change: (node: JsonNode, edits: TextEdits) => Result,
  replyOf = (result: Result | (Result | null)[]): Reply => (reply) =>
    json.writeResult(reply, result),
): Update {
  return singleKeyUpdate(event, ({ root, edits }) => {
    if (root === null) throw new JsonError(json.NO_KEY);
    const matches = path.select(root);
    let last: Result | undefined;
    const results = json.mapMatches(
      matches,
      (node) => json.hasType(node, type) ? last = change(node, edits) : null,
    );
    if (!path.isLegacy) return replyOf(results);
    if (matches.length === 0) throw json.noSuchPath(path);
    if (last === undefined) throw json.wrongType(type, matches[0]);
    return replyOf(last);
  });
}

function arithmetic(c: CommandContext, event: ChangeEvent, operator: operations.Operator): Update {
  const operand = compactJson(c.argBytes(3)).root;
  const isResp3 = json.hasResp3Shapes(c);
  if (!operand.isNumber) throw json.wrongType("number", operand);
  return changeEach(event, json.pathAt(c, 2), "number", (node, edits) => {
    const text = operations.calculate(node, operator, operand);
    edits.replace(node, text);
    return text;
  }, (result) => (reply) => {
    const texts = [result].flat().map((text) => text ?? "null");
    if (!isResp3) return reply.bulkText(typeof result === "string" ? result : `[${texts}]`);
    reply.array(texts.length);
    for (const text of texts) writeNode(reply, JsonNode.root(encoder.encode(text)));
  });
}

/** JSON.NUMINCRBY key path number, JSON.NUMMULTBY and JSON.NUMPOWBY. */
export const numincrby = (c: CommandContext): Update => arithmetic(c, "json.numincrby", "+");
export const nummultby = (c: CommandContext): Update => arithmetic(c, "json.nummultby", "*");
export const numpowby = (c: CommandContext): Update => arithmetic(c, "json.numpowby", "**");

/** JSON.TOGGLE key [path] */
export function toggle(c: CommandContext): Update {
  const path = json.pathAt(c, 2, 3);
  return changeEach("json.toggle", path, "boolean", (node, edits) => {
    const value = node.source === "false";
    edits.replace(node, String(value));
    return path.isLegacy ? String(value) : Number(value);
  });
}

/** JSON.STRAPPEND key [path] string */
export function strappend(c: CommandContext): Update {
  const path = c.argCount === 3 ? parsePath(".") : json.pathAt(c, 2, 4);
  const added = compactJson(c.argBytes(c.argCount - 1)).root;
  if (!added.isString) throw json.wrongType("string", added);
  const addedBytes = stringBytes(added), content = added.bytes.subarray(1, -1);
  return changeEach("json.strappend", path, "string", (node, edits) => {
    edits.insert(node.end - 1, content);
    return stringBytes(node) + addedBytes;
  });
}

/**
 * Returns an update that inserts the arguments from `first` on into each matching array, at `index`
 * or else at the end.
 */
function insertion(c: CommandContext, event: ChangeEvent, first: number, index?: number): Update {
  const values = Array.from(
    { length: c.argCount - first },
    (_, i) => compactJson(c.argBytes(first + i)),
  );
  const depth = values.reduce((deepest, value) => Math.max(deepest, value.depth), 0);
  const list = new CompactJson(listOf(values.map(({ bytes }) => bytes)), depth);
  return changeEach(event, json.pathAt(c, 2), "array", (node, edits) => {
    const { length } = node, at = index === undefined ? length : index < 0 ? index + length : index;
    if (at < 0 || at > length) throw new JsonError("ERR index out of bounds");
    if (at === length) edits.append(node, list.at(node.depth + 1));
    else edits.insertBefore(node.element(at)!, list.at(node.depth + 1));
    return length + values.length;
  });
}

/** JSON.ARRAPPEND key path value [value ...] */
export function arrappend(c: CommandContext): Update {
  return insertion(c, "json.arrappend", 3);
}

/** JSON.ARRINSERT key path index value [value ...] */
export function arrinsert(c: CommandContext): Update {
  return insertion(c, "json.arrinsert", 4, json.integerArgument(c, 3));
}

/** JSON.ARRPOP key [FORMAT format] [path [index]]. An index out of range means the nearest end. */
export function arrpop(c: CommandContext): Update {
  const hasFormat = c.argCount > 3 && c.argIs(2, "FORMAT"), at = hasFormat ? 4 : 2;
  const expansion = hasFormat ? readFormat(c, 3, "STRINGS") : null;
  if (hasFormat && !json.isResp3(c)) throw new JsonError(NEEDS_RESP3);
  const index = json.integerArgument(c, at + 1, -1), path = json.pathAt(c, at, at + 2);
  if (expansion !== null && path.isLegacy) {
    throw new JsonError("ERR Legacy paths are supported only with FORMAT STRINGS");
  }
  return changeEach("json.arrpop", path, "array", (node, edits) => {
    const element = node.element(index) ?? node.element(index < 0 ? 0 : -1);
    if (element !== null) edits.remove(element);
    return element?.bytes ?? null;
  }, (result) => {
    // Check the reply limit, because a path may match one array many times and repeat its element.
    const { bytesMax, error } = json.replyLimit(c);
    const popped = [result].flat();
    if (popped.reduce((sum, each) => sum + (each?.length ?? 0), 0) > bytesMax) {
      throw new JsonError(error);
    }
    if (expansion === null) return (reply) => json.writeResult(reply, result);
    return (reply) => {
      reply.array(popped.length);
      for (const text of popped) {
        if (text === null) reply.nil();
        else writeExpanded(reply, JsonNode.root(text), expansion);
      }
    };
  });
}

/** JSON.ARRTRIM key path start stop */
export function arrtrim(c: CommandContext): Update {
  const start = json.integerArgument(c, 3), stop = json.integerArgument(c, 4);
  return changeEach("json.arrtrim", json.pathAt(c, 2), "array", (node, edits) => {
    const { length } = node;
    const [from, to] = [start, stop].map((index) =>
      index < 0 ? Math.max(0, length + index) : index
    );
    const keptCount = Math.max(0, Math.min(to, length - 1) - from + 1);
    const remove = (first: number, last: number) => {
      if (first <= last) edits.remove(node.element(first)!, node.element(last)!);
    };
    if (keptCount > 0) remove(0, from - 1);
    remove(keptCount > 0 ? from + keptCount : 0, length - 1);
    return keptCount;
  });
}
