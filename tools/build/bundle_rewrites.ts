// Applies the rewrites to the bundler's output, and replaces its source maps with line tables.
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { applyEdits, type Edit } from "./code_edits.ts";
import { functionScope } from "./function_scope.ts";
import { lineMarksOf, lineTableOf, type SourceMap } from "./line_table.ts";
import { plainMembers } from "./plain_members.ts";
import { youngClosures } from "./young_closures.ts";

type Rewrite = (code: string, folder: string) => Edit[];

export const SERVER_REWRITES: readonly Rewrite[] = [
  lazyImports,
  plainMembers,
  youngClosures,
  functionScope,
];
/** The adapter for Node.js is not minified, which the other rewrites need. */
export const ADAPTER_REWRITES: readonly Rewrite[] = [youngClosures];

/**
 * Rewrites the modules in place. Throws if a rewrite matches in none of them, because the bundle
 * would then silently take more memory or CPU.
 */
export function rewriteBundle(paths: readonly string[], rewrites: readonly Rewrite[]): void {
  const unmatched = new Set(rewrites);
  for (const path of paths) {
    let code = Deno.readTextFileSync(path);
    const map: SourceMap = JSON.parse(Deno.readTextFileSync(`${path}.map`));
    const marks = lineMarksOf(code, map);
    for (const rewrite of rewrites) {
      const edits = rewrite(code, dirname(path));
      if (edits.length > 0) unmatched.delete(rewrite);
      code = applyEdits(code, edits, marks);
    }
    Deno.writeTextFileSync(path, code);
    Deno.writeTextFileSync(`${path}.lines`, JSON.stringify(lineTableOf(code, marks, map)));
    Deno.removeSync(`${path}.map`);
  }
  if (unmatched.size === 0) return;
  const names = Array.from(unmatched, ({ name }) => `${name}()`).join(", ");
  throw new Error(`Cannot bundle: ${names} matched nothing`);
}

/**
 * Rewrites `import("x")` to a computed name, which keeps the import lazy. Deno loads every module
 * named in a literal `import()` at startup, in each thread.
 */
function lazyImports(code: string, folder: string): Edit[] {
  return [...code.matchAll(/\bimport\("(\.\.?\/[^"]+)"\)/g)]
    .filter(([, target]) => existsSync(`${folder}/${target}`))
    .map((match) => replacing(match, `import(String("${match[1]}"))`));
}

function replacing(match: RegExpExecArray, text: string): Edit {
  return { start: match.index, end: match.index + match[0].length, text };
}
