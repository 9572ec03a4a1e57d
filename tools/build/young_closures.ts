// Rewrites a bundled module so that V8 allocates its closures in the young generation.
//
// The V8 of Node.js 26 expects a function literal that is assigned to a property to be a method, and
// allocates it in the old heap. There it keeps everything that it refers to alive until the next full
// collection, so each minor collection has to copy the requests that have ended.
//
//   a.b = () => c;    →    a.b = (0, () => c);
import { parse } from "acorn";
import { simple } from "acorn-walk";
import type { Edit } from "./code_edits.ts";

/** Returns the edits of a module. */
export function youngClosures(code: string): Edit[] {
  const edits: Edit[] = [];
  simple(parse(code, { ecmaVersion: "latest", sourceType: "module" }), {
    AssignmentExpression({ left, right: { type, start, end } }) {
      const isLiteral = type === "ArrowFunctionExpression" || type === "FunctionExpression";
      if (left.type !== "MemberExpression" || !isLiteral) return;
      edits.push({ start, end: start, text: "(0," }, { start: end, end, text: ")" });
    },
  });
  return edits;
}
