// The refusal of a version of Deno that is too old.
import assert from "node:assert/strict";
import { oldDenoError, TESTED_VERSION } from "../../../src/startup/deno_version.ts";
import { mayflyArguments, ROOT } from "../../support/servers/serve_task.ts";

Deno.test("oldDenoError() compares versions as numbers", () => {
  const versions = ["1.46.3", "2.6.8", "2.7.0", "2.10.0+abc", "3.0.0-rc.1"];
  assert.deepEqual(versions.filter((each) => oldDenoError(each) !== null), ["1.46.3", "2.6.8"]);
});

Deno.test("an old Deno gets one line with the command that works", async () => {
  const script = 'Object.defineProperty(Deno, "version", { value: { deno: "2.5.7" } })';
  const preload = `--preload=data:text/javascript,${encodeURIComponent(script)}`;
  const { code, stderr } = await new Deno.Command(Deno.execPath(), {
    args: [...mayflyArguments(undefined, [preload]), "serve", "--help"],
    cwd: ROOT,
  }).output();
  assert.equal(
    new TextDecoder().decode(stderr),
    "mayfly: Deno 2.5.7 is too old, 2.7 or later is needed. " +
      `Run: npx --yes deno@${TESTED_VERSION} task serve\n`,
  );
  assert.equal(code, 1);
});
