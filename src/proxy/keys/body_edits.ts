// The parts of a request's body that its key leaves out or replaces. The upstream gets them all.
//
// The key is that of the edited body. A request with an ignored field therefore shares its entry
// with one that lacks the field, and a request without edits keeps the key of earlier releases.
import { Buffer } from "node:buffer";
import { includesAscii } from "../../runtime/byte_text.ts";
import type { FieldPath } from "../apis/api.ts";
import type { ParsedBody } from "../apis/request_kind.ts";
import { type Edit, elementsOf, type Member, membersOf, type Span } from "../json_spans.ts";
import { FIELDS_MAX } from "../proxy_limits.ts";

/** Field names by level. A path ends in null, and passes through arrays. */
export type PathTree = Map<string, PathTree | null>;
type Visitor = (member: Member, index: number, siblings: readonly Member[]) => void;

/** Where OpenAI's, Ollama's and Anthropic's messages declare a call in `id`, and refer to it. */
const CALL_IDS = pathTree(["tool_calls.id", "tool_call_id", "content.id", "content.tool_use_id"]
  .map((path) => `messages.${path}`));
const CALL_MARKS = ['"tool_calls"', '"tool_use_id"'].map((name) => Buffer.from(name));
/** An object with an `id` and none of these is no call, but for example a reference to a file. */
const CALL_FIELDS: readonly string[] = ["function", "custom", "input"];
/** A longer ID carries data for the model, such as a signature of its reasoning. */
const CALL_ID = /^"([\w.:-]{1,128})"$/;
/** The most bytes that are searched for mentions of IDs. Further IDs stay in the key. */
const SEARCHED_BYTES_MAX = 2 ** 27;
/** Matches inside a word, unless the letter before belongs to an escape such as `\n`. */
const INSIDE_WORD = /(?<=[a-z\d])(?<!\\[a-z]|\\u....)[a-z\d]/iy;

export function pathTree(paths: readonly FieldPath[]): PathTree {
  const tree: PathTree = new Map();
  for (const [name, group] of Map.groupBy(paths, (path) => path.split(".")[0])) {
    const rests = group.map((path) => path.slice(name.length + 1));
    tree.set(name, rests.includes("") ? null : pathTree(rests));
  }
  return tree;
}

/** Returns the edits that remove these fields, each with one of its commas. */
export function fieldRemovals({ body, fields }: ParsedBody, paths: PathTree): Edit[] {
  const edits: Edit[] = [];
  visit(body, [...fields!.values()], paths, ({ nameAt, end }, i, siblings) => {
    const previous = siblings[i - 1], next = siblings.at(i + 1);
    const isFirst = i === 0 || edits.at(-1)?.end === nameAt;
    edits.push(
      isFirst ? { start: nameAt, end: next?.nameAt ?? end } : { start: previous.end, end },
    );
  });
  return edits;
}

/**
 * Returns the edits that number tool calls by first appearance. An ID stays if the request mentions
 * it anywhere else, or only refers to it: the answer may then depend on it.
 */
export function callNumbers({ body, fields }: ParsedBody): Edit[] {
  if (!CALL_MARKS.some((mark) => includesAscii(body, mark))) return [];
  const text = Buffer.from(body.buffer, body.byteOffset, body.length).toString("latin1");
  const uses = new Map<string, Member[]>(), edits: Edit[] = [];
  visit(body, [...fields!.values()], CALL_IDS, (member, _, siblings) => {
    if (member.name === "id" && !siblings.some(({ name }) => CALL_FIELDS.includes(name))) return;
    const id = CALL_ID.exec(text.slice(member.start, member.end))?.[1];
    if (id !== undefined) uses.getOrInsert(id, []).push(member);
  });
  [...uses].slice(0, SEARCHED_BYTES_MAX / body.length).forEach(([id, members], number) => {
    if (members[0].name !== "id" || mentionCount(text, id) > members.length) return;
    for (const { start, end } of members) edits.push({ start, end, number });
  });
  return edits;
}

/** Returns the bytes of a span after the edits inside it, which are sorted by their start. */
export function editedParts(body: Uint8Array, span: Span, edits: readonly Edit[]): Uint8Array[] {
  const parts: Uint8Array[] = [];
  let at = span.start;
  for (const { start, end, number } of edits) {
    if (start < at || end > span.end) continue;
    parts.push(body.subarray(at, start));
    // No valid JSON has a zero byte.
    if (number !== undefined) parts.push(Uint8Array.of(0, number >> 8, number));
    at = end;
  }
  parts.push(body.subarray(at, span.end));
  return parts;
}

export function isRemoved(field: Span, edits: readonly Edit[]): boolean {
  return edits.some(({ start, end }) => start < field.start && field.end <= end);
}

function visit(body: Uint8Array, members: Member[], paths: PathTree, visitor: Visitor): void {
  members.forEach((member, i) => {
    const rest = paths.get(member.name);
    if (rest === null) visitor(member, i, members);
    if (!rest) return;
    for (const span of elementsOf(body, member, FIELDS_MAX) ?? [member]) {
      visit(body, membersOf(body, span, FIELDS_MAX) ?? [], rest, visitor);
    }
  });
}

function mentionCount(text: string, id: string): number {
  const isInsideWord = (at: number) => {
    INSIDE_WORD.lastIndex = at;
    return INSIDE_WORD.test(text);
  };
  let count = 0;
  for (let at = text.indexOf(id); at >= 0; at = text.indexOf(id, at + id.length)) {
    if (!isInsideWord(at) && !isInsideWord(at + id.length)) count++;
  }
  return count;
}
