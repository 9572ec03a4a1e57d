// Rewrites a bundled module so that V8 allocates its closures in the young generation.
//
// src/runtime/short_lived.ts has the reason. This also covers libraries, and the assignments that the
// bundler produces from constants.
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
