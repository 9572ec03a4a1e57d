// Runs `tests/release/smoke_check.ts` on free ports.
import assert from "node:assert/strict";
import { freePort } from "../../support/servers/free_port.ts";

/** Throws unless `deno task serve` passes the check in the project at `root`, from a bundle. */
export async function assertSmokeCheck(
  root: string,
  env: Record<string, string> = {},
): Promise<void> {
  const { success, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["run", "-A", "tests/release/smoke_check.ts"],
    cwd: root,
    env: {
      MAYFLY_PORT: `${freePort()}`,
      MAYFLY_HTTP_PORT: `${freePort()}`,
      MAYFLY_WORKERS: "2",
      ...env,
    },
  }).output();
  const output = new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr);
  assert.ok(success, output);
  assert.match(output, /The proxy and the disk cache served hits/);
  assert.doesNotMatch(output, /running from source/);
}
