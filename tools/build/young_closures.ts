// Rewrites a bundled module so that V8 allocates its closures in the young generation.
//
// V8 takes a function literal that is assigned to a property for a method, and allocates it in the old
// generation. All that a request's callback refers to would then stay until a full collection. The
// source cannot avoid this form, because the bundler produces it from class fields and constants.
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
