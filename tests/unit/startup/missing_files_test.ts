// The errors for a setting whose file does not exist.
import assert from "node:assert/strict";
import { resolve } from "node:path";
import type { Config } from "../../../src/config/config.ts";
import { TlsFiles } from "../../../src/server/tls/tls_files.ts";
import { readConfigText } from "../../../src/startup/config_store.ts";
import { readPasswordFile } from "../../../src/startup/password_file.ts";
import { readUserFile } from "../../../src/startup/user_file.ts";

const READERS: Record<string, (path: string) => unknown> = {
  "--config": readConfigText,
  "--requirepass-file": readPasswordFile,
  "--aclfile": (path) => readUserFile(path, ""),
  "--tls-cert-file": (path) =>
    new TlsFiles({ tlsCertFile: path, tlsKeyFile: path } as Config).read(),
};

Deno.test("a missing file is reported with the absolute path that was tried", () => {
  const tried = JSON.stringify(resolve("missing"));
  for (const [flag, read] of Object.entries(READERS)) {
    assert.deepEqual(
      [read("missing"), read(resolve("missing"))],
      [
        { error: `cannot read ${flag} "missing": no such file at ${tried}` },
        { error: `cannot read ${flag} ${tried}: no such file` },
      ],
    );
  }
});
