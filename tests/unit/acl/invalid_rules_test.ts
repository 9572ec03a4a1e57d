// An invalid ACL rule is refused with its reason, and grants nothing.
import assert from "node:assert/strict";
import { Users } from "../../../src/acl/users.ts";
import { COMMANDS } from "../../../src/commands/table.ts";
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
    [["(~a) +get)"], /Syntax error/],
    [["%X~a"], /Syntax error/],
    [["+select|"], /Syntax error/],
    [["~*", "~a"], /after the \* pattern/],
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
  assert.throws(() => createUsers("user b (+get"), /Unmatched parenthesis/);
});

Deno.test("rules that do not fit are refused, so that all workers keep the same users", () => {
  const memory = new SharedArrayBuffer(1024);
  const workers = [0, 1].map(() => new Users(memory, () => COMMANDS));
  assert.equal(workers[0].set("app", ["on"]), null);
  assert.match(workers[0].set("app", ["off", `~${"k".repeat(1024)}`]) ?? "", /^OOM/);
  workers[1].refresh();
  assert.deepEqual(workers.map((users) => users.find("app")!.isOn), [true, true]);
  assert.throws(() => createUsers("#".repeat(2 ** 26)), /Cannot store users/);
});

Deno.test("a name that an ACL file could not hold is refused", () => {
  const users = createUsers();
  for (const name of ["", "a b", "a\nuser"]) assert.match(users.set(name, [])!, /Usernames can't/);
});

Deno.test("a user's line keeps the order in which its rules take effect", () => {
  const users = createUsers();
  const cases: [string[], string][] = [
    [["+config|get", "-config", ""], "resetchannels -@all -config"],
    [["%R~*", "%W~*"], "~* resetchannels -@all"],
    [["~a", "%WR~*"], "~* resetchannels -@all"],
    [["(~a", "~b", "+get)"], "resetchannels -@all (~a ~b resetchannels -@all +get)"],
  ];
  for (const [rules, expected] of cases) {
    assert.equal(users.set("app", ["reset", ...rules]), null);
    assert.equal(users.find("app")!.line, `user app off sanitize-payload ${expected}`);
  }
  assert.equal(users.set("app", ["reset"], true), null);
  assert.match(users.find("app")!.line, / &\* /);
});
