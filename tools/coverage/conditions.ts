// Finds the `if` conditions of a TypeScript module.
import { parse } from "@babel/parser";
import { traverseFast } from "@babel/types";

export interface Condition {
  /** The index among all conditions of the source. */
  readonly id: number;
  /** Relative to the project root, with forward slashes. */
  readonly path: string;
  /** The line of the keyword, from 1. */
  readonly line: number;
  /** The last line of the statement that the condition guards, without any `else`. */
  readonly lastLine: number;
  /** The expression is the characters `[start, end)` of the module. */
  readonly start: number;
  readonly end: number;
  /** The expression on one line. */
  readonly text: string;
}

/** Returns the conditions in source order, numbered from `firstId`. Throws on a syntax error. */
export function findConditions(path: string, source: string, firstId: number): Condition[] {
  const found: Condition[] = [];
  traverseFast(parseModule(path, source), (node) => {
    if (node.type !== "IfStatement") return;
    const start = node.test.start!;
    const end = node.test.end!;
    found.push({
      id: firstId + found.length,
      path,
      line: node.loc!.start.line,
      lastLine: node.consequent.loc!.end.line,
      start,
      end,
      text: source.slice(start, end).replace(/\s+/g, " "),
    });
  });
  return found;
}

function parseModule(path: string, source: string): ReturnType<typeof parse> {
  try {
    return parse(source, { sourceType: "module", plugins: ["typescript"], attachComment: false });
  } catch (cause) {
    throw new Error(`Cannot parse ${path}: ${(cause as Error).message}`, { cause });
  }
}
