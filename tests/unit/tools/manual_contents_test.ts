// The manual's handwritten lists are complete, and its guides have worked examples.

import assert from "node:assert/strict";
import { BINDINGS } from "../../../tools/manual/native_table.ts";
import { filesUnder, readPage } from "../../support/manual.ts";

/** Text that a code block of each page must contain. */
const EXAMPLES: Readonly<Record<string, readonly string[]>> = {
  "README.md": ["STATS\\nCOMPACT", "-X PUT", "--consistency", " bench", "compile", "docker build"],
  "docs/cluster-operations.md": ["cluster add-group", "export all.rdb", "--only"],
  "docs/memory.md": ["--compress-min-bytes"],
  "docs/reference/http.md": ["-X DELETE", "HTTP_1_1"],
  "docs/messages.md": ["PUBLISH", "notify-keyspace-events", "clientSideCache"],
  "docs/monitoring.md": ["SLOWLOG GET", "MONITOR", "OTEL_DENO=true"],
  "docs/running.md": ["--allow-git", "MAYFLY_MEMORY_LIMIT"],
  "docs/scripts.md": ["MULTI", "EVAL", "FCALL"],
  "docs/search.md": ["FT.SEARCH", "FT.AGGREGATE", "FT.HYBRID"],
  "docs/security.md": ["MAYFLY_REQUIREPASS", "ACL SETUSER"],
  "docs/semantic-cache.md": ["KNN"],
  "docs/reference/text-protocol.md": ["--pipe", "--port 7171"],
};

function assertInTables(page: string, names: readonly string[]): void {
  const rows = readPage(page).match(/^\|.*/gm)!.join("\n");
  assert.notEqual(names.length, 0);
  assert.deepEqual(names.filter((name) => !rows.includes(`\`${name}\``)), [], page);
}

Deno.test("the guides show their features in code blocks", () => {
  for (const [page, texts] of Object.entries(EXAMPLES)) {
    const code = readPage(page).match(/^```[^]*?^```$/gm)?.join("\n") ?? "";
    assert.deepEqual(texts.filter((text) => !code.includes(text)), [], page);
  }
});

Deno.test("the contributor's guide lists every package, and the replacements for @std", () => {
  assertInTables(
    ".github/CONTRIBUTING.md",
    readPage("deno.json").match(/(?<="npm:)@?[^@]+/g)!,
  );
  assertInTables(".github/CONTRIBUTING.md", [
    "@std/cli",
    "@std/log",
    "@std/msgpack",
    "@std/assert",
  ]);
});

Deno.test("the table of native functions covers every file that binds some", () => {
  const files = filesUnder("src").filter((file) =>
    /\b(?:openLibc|Deno\.dlopen)\(/.test(readPage(file))
  );
  assert.deepEqual(files.sort(), BINDINGS.map(({ file }) => file).sort());
});
