// Rewrites the classes of a bundled module so that V8 can track their fields.
//
// A field declared without a value starts as `undefined`, and the constructor then changes it. V8
// concludes that it is neither constant nor of one type, and checks its value at every use. So the
// declaration is removed. A private field cannot exist without one, so its key becomes a symbol,
// which JSON, `Object.keys()` and `postMessage()` ignore too. A private method gets a unique
// ordinary name, which removes the brand check from each call.
//
//   class {                                  var $0$ = Symbol();
//     #a;                                    class {
//     constructor(a) { this.#a = a; }    →     constructor(a) { this[$0$] = a; }
//     #b() {}                                  $1$() {}
//   }                                        }
import { type AnyNode, type ClassBody, parse, type PrivateIdentifier } from "acorn";
import { ancestor } from "acorn-walk";
import type { Edit } from "./code_edits.ts";

/** What replaces a private name: a property name, or the variable that holds a symbol. */
interface NewKey {
  readonly name: string;
  readonly isSymbol: boolean;
}

/** The private names that a class declares. Null means that the name stays. */
type NewKeys = Map<string, NewKey | null>;

/** Counts over all modules, because a class may extend one from another module. */
let keyCount = 0;

/** Returns the edits of a module. `code` must be output of the bundler. */
export function plainMembers(code: string): Edit[] {
  const edits: Edit[] = [];
  const keysByClass = new Map<ClassBody, NewKeys>();
  const replace = ({ start, end }: AnyNode, text: string, charactersBefore = 0) =>
    edits.push({ start: start - charactersBefore, end, text });
  const newKeyOf = ({ name }: PrivateIdentifier, ancestors: AnyNode[]) =>
    ancestors.filter((node) => node.type === "ClassBody")
      .map((body) => keysByClass.getOrInsertComputed(body, newKeysOf))
      .findLast((keys) => keys.has(name))!.get(name);

  ancestor(parse(code, { ecmaVersion: "latest", sourceType: "module" }), {
    MemberExpression({ property, optional }, _, ancestors) {
      const key = property.type === "PrivateIdentifier" && newKeyOf(property, ancestors);
      if (!key) return;
      if (key.isSymbol) replace(property, `[${key.name}]`, optional ? 0 : ".".length);
      else replace(property, key.name);
    },
    BinaryExpression({ left }, _, ancestors) {
      const key = left.type === "PrivateIdentifier" && newKeyOf(left, ancestors);
      if (key) replace(left, key.isSymbol ? ` ${key.name}` : `"${key.name}"`);
    },
    ClassBody(body, _, ancestors) {
      for (const field of needlessDeclarations(body)) replace(field, "");
      for (const member of body.body) {
        if (member.type === "StaticBlock" || member.key.type !== "PrivateIdentifier") continue;
        const key = newKeyOf(member.key, ancestors);
        if (key?.isSymbol) edits.push({ start: 0, end: 0, text: `var ${key.name}=Symbol();` });
        // The space separates the name from a keyword, as in `get#a`.
        else if (key) replace(member.key, ` ${key.name}`);
      }
    },
  });
  return edits;
}

function newKeysOf(body: ClassBody): NewKeys {
  const keys: NewKeys = new Map(), removed = needlessDeclarations(body);
  for (const member of body.body) {
    if (member.type === "StaticBlock" || member.key.type !== "PrivateIdentifier") continue;
    const isSymbol = removed.includes(member), name = `$${(keyCount++).toString(36)}$`;
    const isChanged = isSymbol || member.type === "MethodDefinition";
    keys.set(member.key.name, isChanged ? { name, isSymbol } : null);
  }
  return keys;
}

/**
 * Returns the declarations without a value whose field the constructor assigns unconditionally. The
 * others stay, so that all instances have one shape.
 */
function needlessDeclarations({ body }: ClassBody): AnyNode[] {
  const assigned = body.flatMap((member) =>
    member.type === "MethodDefinition" && member.kind === "constructor"
      ? member.value.body.body.flatMap(assignedKeys)
      : []
  );
  return body.filter((member) =>
    member.type === "PropertyDefinition" && !member.static && !member.computed && !member.value &&
    assigned.some((key) => isSameKey(key, member.key))
  );
}

/** Returns the keys of `this` that a statement or expression always assigns. */
function assignedKeys(node: AnyNode): AnyNode[] {
  switch (node.type) {
    case "ExpressionStatement":
      return assignedKeys(node.expression);
    // The minifier moves earlier statements into the head of these two.
    case "IfStatement":
      return assignedKeys(node.test);
    case "ForStatement":
    case "VariableDeclarator":
      return node.init ? assignedKeys(node.init) : [];
    case "SequenceExpression":
      return node.expressions.flatMap(assignedKeys);
    case "VariableDeclaration":
      return node.declarations.flatMap(assignedKeys);
    case "AssignmentExpression": {
      const { left, operator, right } = node;
      if (operator !== "=") return [];
      const isField = left.type === "MemberExpression" && !left.computed &&
        left.object.type === "ThisExpression";
      return [...isField ? [left.property] : [], ...assignedKeys(right)];
    }
    default:
      return [];
  }
}

function isSameKey(a: AnyNode, b: AnyNode): boolean {
  return a.type === b.type && "name" in a && "name" in b && a.name === b.name;
}
