// The server log line that announces the server's addresses.
import assert from "node:assert/strict";
import { readyLine } from "../../../src/startup/ready_line.ts";
import { parseConfig } from "../../support/engine/parsed_config.ts";

function lineFor(...argv: string[]): string {
  const parsed = parseConfig(argv, {}, { coreCount: 2, memoryBytes: 2 ** 30 });
  assert.ok("ok" in parsed);
  return readyLine(parsed.ok);
}

Deno.test("readyLine() lists every address, and ends with a dashboard URL that a browser can open", () => {
  assert.equal(
    lineFor(),
    "ready: 127.0.0.1:6379, [::1]:6379, HTTP on port 7171, 1 worker, maxmemory 512 MiB, " +
      "dashboard http://127.0.0.1:7171/",
  );
  for (
    const [hosts, address] of [
      ["0.0.0.0", "127.0.0.1"],
      ["::", "[::1]"],
      ["192.0.2.1,::1", "[::1]"],
      ["192.0.2.1", "192.0.2.1"],
    ]
  ) assert.ok(lineFor("--host", hosts).endsWith(`, dashboard http://${address}:7171/`), hosts);
});

Deno.test("readyLine() names no dashboard without HTTP", () => {
  const line = lineFor("--http-port", "off", "--workers", "2", "--maxmemory", "1mb");
  assert.equal(line, "ready: 127.0.0.1:6379, [::1]:6379, 2 workers, maxmemory 1 MiB");
});
