// An invalid ACL rule is refused with its reason, and grants nothing.
import assert from "node:assert/strict";
import { ACL_SELECTORS_MAX } from "../../../src/limits.ts";
import { createUsers } from "../../support/engine/engine_path.ts";

Deno.test("Users.set() leaves a user unchanged if any rule is invalid", () => {
  const users = createUsers();
  assert.equal(users.set("app", ["on", ">secret", "+get"]), null);
  const { line } = users.find("app")!;
  const cases: [string[], RegExp][] = [
    [["db=1"], /some databases is not supported/],
    [["resetdbs"], /some databases is not supported/],
    [["(~a*", "+set"], /Unmatched parenthesis/],
    [["(~a*\t+set)"], /Syntax error/],
    [["(+nothing)"], /Unknown command/],
    [Array(ACL_SELECTORS_MAX + 1).fill("(+get)"), /at most \d+ selectors/],
  ];
  for (const [rules, expected] of cases) {
    assert.match(users.set("app", ["nopass", ...rules]) ?? "", expected);
    assert.equal(users.find("app")!.line, line);
  }
});

Deno.test("an ACL file is refused with the line that is invalid", () => {
  for (const line of ["usr b on nopass", "user", "user a on", "user b (+get", "user b +nothing"]) {
    assert.throws(() => createUsers(`user a off\n# comment\n${line}`), /line 3: /, line);
  }
});
