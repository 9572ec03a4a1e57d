// Moves the body of a bundled module into a function, so that V8 can compile its constants in.
//
// The bundler turns every top-level `const` and `class` into a `var`. V8 assumes that a module's
// variables, functions and imports may change, and loads and checks them at each use. In a
// function, it knows which of them are never assigned, and treats those as constants.
//
//   import { a } from "x";        import { a } from "x";
//   var b = a + 1;           →    const [b] = (function (a) { var b = a + 1; return [b]; })(a);
//   export { b };                 export { b };
import { type AnyNode, type Identifier, parse, type Program } from "acorn";
import { full, recursive } from "acorn-walk";
import type { Edit } from "./code_edits.ts";

/**
 * Returns the edits of a module. `code` must be minified output of the bundler, which has no import
 * cycles and never shadows a top-level name. Throws if an export is reassigned, because importers
 * would keep its first value.
 */
export function functionScope(code: string): Edit[] {
  const program = parse(code, { ecmaVersion: "latest", sourceType: "module" });
  const imported: string[] = [], exported = new Set<string>(), edits: Edit[] = [];
  let imports = "", exports = "", end = 0;
  for (const node of program.body) {
    const start = end, text = code.slice(start, node.end);
    end = node.end;
    if (node.type === "ImportDeclaration") {
      imports += text;
      imported.push(...node.specifiers.map(({ local }) => local.name));
    } else if (node.type === "ExportNamedDeclaration") {
      exports += text;
      for (const { local } of node.specifiers) exported.add((local as Identifier).name);
    } else continue;
    edits.push({ start, end, text: "" });
  }
  if (edits.length === program.body.length) return [];
  const declared = exported.difference(new Set(imported));
  rejectAssignments(program, declared, code);
  const results = `[${[...declared]}]`, open = awaitsAtTopLevel(program) ? "await(async " : "(";
  return [
    { start: 0, end: 0, text: `${imports}const${results}=${open}function(${imported}){` },
    ...edits,
    { start: end, end, text: `;return${results}})(${imported});${exports}` },
  ];
}

function rejectAssignments(program: Program, names: ReadonlySet<string>, code: string): void {
  const check = (target: AnyNode): void => {
    if (target.type === "Identifier" && names.has(target.name)) {
      const excerpt = code.slice(target.start, target.start + 80);
      throw new Error(`Cannot bundle: an exported variable is reassigned: ${excerpt}`);
    }
    if (target.type === "ArrayPattern" || target.type === "ObjectPattern") {
      full(target, (part) => part.type === "Identifier" && check(part));
    }
  };
  full(program, (node) => {
    if (node.type === "AssignmentExpression") check(node.left);
    else if (node.type === "UpdateExpression") check(node.argument);
  });
}

function awaitsAtTopLevel(program: Program): boolean {
  let awaits = false;
  recursive(program, null, { Function: () => {}, AwaitExpression: () => void (awaits = true) });
  return awaits;
}
