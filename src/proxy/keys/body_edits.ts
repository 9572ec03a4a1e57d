// The parts of a request's body that its key leaves out or replaces. The upstream gets them all.
//
// The key is that of the edited body. A request with an ignored field therefore shares its entry
// with one that lacks the field, and a request without edits keeps the key of earlier releases.
import type { FieldPath } from "../apis/api.ts";
import type { ParsedBody } from "../apis/request_kind.ts";
import {
  type Edit,
  elementsOf,
  type Member,
  membersOf,
  type Span,
} from "../messages/json_spans.ts";
import { FIELDS_MAX } from "../resources/proxy_limits.ts";

/** Field names by level, or `*` for any. A path ends in null, and passes through arrays. */
export type PathTree = Map<string, PathTree | null>;
type Visitor = (member: Member, index: number, siblings: readonly Member[]) => void;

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
  visitFields(body, [...fields!.values()], paths, ({ nameAt, end }, i, siblings) => {
    const previous = siblings[i - 1], next = siblings.at(i + 1);
    const isFirst = i === 0 || edits.at(-1)?.end === nameAt;
    edits.push(
      isFirst ? { start: nameAt, end: next?.nameAt ?? end } : { start: previous.end, end },
    );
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

/** Calls `visitor` for each member at one of the paths, in the order of the text. */
export function visitFields(
  body: Uint8Array,
  members: Member[],
  paths: PathTree,
  visitor: Visitor,
): void {
  members.forEach((member, i) => {
    const rest = paths.get(paths.has(member.name) ? member.name : "*");
    if (rest === null) visitor(member, i, members);
    if (!rest) return;
    for (const span of elementsOf(body, member, FIELDS_MAX) ?? [member]) {
      visitFields(body, membersOf(body, span, FIELDS_MAX) ?? [], rest, visitor);
    }
  });
}
