// Replaces the random IDs of tool calls in a key with their numbers, which pair calls with results.
import { Buffer } from "node:buffer";
import { latin1 } from "../../bytes/latin1.ts";
import { includesAscii } from "../../runtime/byte_text.ts";
import type { CallFormat, FieldPath } from "../apis/api.ts";
import type { ParsedBody } from "../apis/request_kind.ts";
import { type Edit, type Member, shortValue } from "../messages/json_spans.ts";
import { type PathTree, pathTree, visitFields } from "./body_edits.ts";

/** Tells from its siblings whether an ID declares a call, refers to one, or does neither. */
type RoleOf = (
  id: Member,
  siblings: readonly Member[],
  body: Uint8Array,
) => "call" | "result" | null;

interface CallIds {
  /** A body without one of these texts has no ID to replace. */
  readonly marks: readonly Uint8Array[];
  readonly paths: PathTree;
  readonly roleOf: RoleOf;
}

const GEMINI_PATHS = ["functionCall", "function_call", "functionResponse", "function_response"]
  .map((part) => `contents.parts.${part}.id`);

const FORMATS: Readonly<Record<CallFormat, CallIds>> = {
  messages: callIds(
    ["tool_calls", "tool_use_id"],
    ["tool_calls.id", "tool_call_id", "content.id", "content.tool_use_id"]
      .map((path) => `messages.${path}`),
    ({ name }, siblings) => {
      if (name !== "id") return "result";
      // Any other object with an `id` is, for example, a reference to a file.
      return hasField(siblings, "function", "custom", "input") ? "call" : null;
    },
  ),
  // An item's own `id` refers to what the server has stored.
  responses: callIds(["call_id"], ["input.call_id"], (_, siblings, body) => {
    return typeIn(siblings, body).endsWith("_call") ? "call" : "result";
  }),
  gemini: callIds(
    ["functionCall", "function_call"],
    GEMINI_PATHS.flatMap((path) => [path, `generateContentRequest.${path}`]),
    (_, siblings) => hasField(siblings, "response") ? "result" : "call",
  ),
  interactions: callIds(
    ["function_result"],
    ["input.id", "input.call_id", "input.content.id", "input.content.call_id"],
    ({ name }, siblings, body) => {
      const type = typeIn(siblings, body);
      if (name === "call_id") return type === "function_result" ? "result" : null;
      return type === "function_call" && !hasField(siblings, "call_id") ? "call" : null;
    },
  ),
  converse: callIds(
    ["toolUse"],
    ["toolUse", "toolResult"].map((block) => `messages.content.${block}.toolUseId`),
    (_, siblings) => hasField(siblings, "input") ? "call" : "result",
  ),
};
export const CALL_FORMATS = Object.keys(FORMATS) as readonly CallFormat[];

/** A longer ID carries data for the model, such as a signature of its reasoning. */
const CALL_ID = /^"([\w.:-]{1,128})"$/;
/** The most bytes that are searched for mentions of IDs. Further IDs stay in the key. */
const SEARCHED_BYTES_MAX = 2 ** 27;
/** Matches inside a word, unless the letter before belongs to an escape such as `\n`. */
const INSIDE_WORD = /(?<=[a-z\d])(?<!\\[a-z]|\\u....)[a-z\d]/iy;

/**
 * Returns the edits that number tool calls by first appearance. An ID stays if the request mentions
 * it anywhere else, or only refers to it: the answer may then depend on it.
 */
export function callNumbers({ body, fields }: ParsedBody, format: CallFormat): Edit[] {
  const { marks, paths, roleOf } = FORMATS[format];
  if (fields === null || !marks.some((mark) => includesAscii(body, mark))) return [];
  const text = latin1(body);
  const uses = new Map<string, Member[]>();
  const declared = new Set<string>();
  visitFields(body, [...fields.values()], paths, (member, _, siblings) => {
    const role = roleOf(member, siblings, body);
    const id = CALL_ID.exec(text.slice(member.start, member.end))?.[1];
    if (role === null || id === undefined) return;
    if (role === "call" && !uses.has(id)) declared.add(id);
    uses.getOrInsert(id, []).push(member);
  });
  const edits: Edit[] = [];
  [...uses].slice(0, SEARCHED_BYTES_MAX / body.length).forEach(([id, members], number) => {
    if (!declared.has(id) || mentionCount(text, id) > members.length) return;
    for (const { start, end } of members) edits.push({ start, end, number });
  });
  return edits;
}

function callIds(names: readonly string[], paths: readonly FieldPath[], roleOf: RoleOf): CallIds {
  return { marks: names.map((name) => Buffer.from(`"${name}"`)), paths: pathTree(paths), roleOf };
}

function hasField(members: readonly Member[], ...names: string[]): boolean {
  return members.some(({ name }) => names.includes(name));
}

function typeIn(members: readonly Member[], body: Uint8Array): string {
  const type = shortValue(body, members.find(({ name }) => name === "type"));
  return typeof type === "string" ? type : "";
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
