// A plugin for `deno lint`: one variable per declaration, no comma operator, and no assignment
// inside an expression.

import { isExempt } from "./exempt_files.ts";

function rule(visitor: (context: Deno.lint.RuleContext) => Deno.lint.LintVisitor): Deno.lint.Rule {
  return { create: (context) => isExempt(context.filename) ? {} : visitor(context) };
}

/** Returns true for a whole statement, and for the first or last clause of a `for` loop. */
function standsAlone(node: Deno.lint.AssignmentExpression): boolean {
  const { parent } = node;
  if (parent.type === "ForStatement") return parent.test !== node;
  return parent.type === "ExpressionStatement";
}

export default {
  name: "mayfly",
  rules: {
    "one-variable": rule((context) => ({
      VariableDeclaration(node) {
        if (node.declarations.length === 1) return;
        context.report({ node, message: "Declare each variable in its own statement" });
      },
    })),
    "no-comma-operator": rule((context) => ({
      SequenceExpression(node) {
        context.report({ node, message: "Write separate statements instead of a comma operator" });
      },
    })),
    "no-nested-assignment": rule((context) => ({
      AssignmentExpression(node) {
        if (standsAlone(node)) return;
        context.report({ node, message: "Move the assignment into its own statement" });
      },
    })),
  },
} satisfies Deno.lint.Plugin;
