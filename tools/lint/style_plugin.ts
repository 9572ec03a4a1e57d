// A plugin for `deno lint`: one variable per declaration, no comma operator, and no assignment
// inside an expression. It also finds a `using` that the bundle would lose.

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

/**
 * The minifier inlines a variable whose only use is in the next statement. It does so with `using` too,
 * whose value is then never disposed.
 */
function findInlinedUsing(context: Deno.lint.RuleContext): Deno.lint.LintVisitor {
  if (!/(?:^|\/)src\//.test(context.filename)) return {};
  return {
    BlockStatement({ body }) {
      for (const [i, node] of body.entries()) {
        if (node.type !== "VariableDeclaration" || !node.kind.endsWith("using")) continue;
        const name = context.sourceCode.getText(node.declarations[0].id).split(":")[0];
        const use = new RegExp(`(?<![.\\w])${name}\\b`, "g");
        const [next, ...later] = body.slice(i + 1).map((statement) =>
          context.sourceCode.getText(statement).match(use)?.length ?? 0
        );
        if (next !== 1 || later.some((count) => count > 0)) continue;
        const message =
          `The bundle may not dispose it: write const ${name}, and using _${name} = ${name}`;
        context.report({ node, message });
      }
    },
  };
}

export default {
  name: "mayfly",
  rules: {
    "no-inlined-using": { create: findInlinedUsing },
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
