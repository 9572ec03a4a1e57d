// The choice between the configured password and the saved default user.
import assert from "node:assert/strict";
import {
  digestOf,
  recordIn,
  unusedPasswordWarning,
  withNewerPassword,
  withRecord,
} from "../../../src/acl/configured_password.ts";
import { usersText } from "../../../src/acl/initial_rules.ts";
import { createUsers } from "../../support/engine/engine_path.ts";

const CANDIDATES = ["old", "rotated", "new"];

function lineWith(password: string): string {
  const rules = password === ""
    ? "nopass sanitize-payload"
    : `sanitize-payload #${digestOf(password)}`;
  return `user default on ${rules} ~* &* +@all`;
}

/** Returns the passwords that a server accepts if it starts with this file and password. */
function accepted(file: string, password: string): string {
  const users = createUsers(usersText(password, withNewerPassword(file, recordIn(file), password)));
  if (users.isOpen) return "any";
  const encoder = new TextEncoder();
  return CANDIDATES.filter((each) => users.isPassword("default", encoder.encode(each))).join();
}

Deno.test("the saved password wins until the configured one changes", () => {
  for (
    const [configuredThen, saved, configuredNow, expected] of [
      ["old", "old", "new", "new"],
      ["old", "rotated", "old", "rotated"],
      ["old", "rotated", "new", "new"],
      ["old", "", "old", "any"],
      ["old", "", "new", "new"],
      ["", "", "new", "new"],
      ["", "rotated", "", "rotated"],
      ["", "rotated", "new", "new"],
      ["old", "old", "", "old"],
    ]
  ) {
    for (const end of ["\n", "\r\n"]) {
      const file = withRecord(`user app on >x${end}${lineWith(saved)}${end}`, configuredThen);
      assert.equal(accepted(file, configuredNow), expected, `${file}with "${configuredNow}"`);
    }
  }
});

Deno.test("without a record, the configured password beats only nopass", () => {
  for (const rules of ["on nopass", "NOPASS on", ">old on nopass", "reset on nopass (~a +get)"]) {
    assert.equal(accepted(`user default ${rules} ~* +@all`, "new"), "new", rules);
  }
  assert.equal(accepted(lineWith("rotated"), "old"), "rotated");
  assert.equal(accepted("user default on nopass >rotated", "old"), "rotated");
  assert.equal(accepted("user default off nopass", "old"), "");
});

Deno.test("a new password keeps the user's other rules, in the form of ACL LIST", () => {
  assert.equal(withNewerPassword(lineWith(""), null, "new"), lineWith("new"));
});

Deno.test("a file has at most one record, and none for a server without passwords", () => {
  const file = withRecord(withRecord(`${lineWith("old")}\n`, "old"), "new");
  assert.equal(file, `# configured-password ${digestOf("new")}\n${lineWith("old")}\n`);
  assert.equal(withRecord(lineWith(""), ""), lineWith(""));
  assert.equal(withRecord("user app on\n", "new"), "user app on\n");
});

Deno.test("a configured password that is not in force causes a warning", () => {
  assert.match(unusedPasswordWarning(lineWith("rotated"), "old")!, /saved with another one/);
  assert.match(unusedPasswordWarning(lineWith(""), "old")!, /saved with none/);
  for (const rules of [lineWith("old"), "user default on >old", "user app on"]) {
    assert.equal(unusedPasswordWarning(rules, "old"), null);
  }
  assert.equal(unusedPasswordWarning(lineWith("old"), ""), null);
});
