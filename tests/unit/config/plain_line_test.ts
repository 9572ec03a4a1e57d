// The fast parser for plain command lines must agree with the full parser.

import assert from "node:assert/strict";
import { readCommandLine } from "../../../src/config/command_line.ts";
import { readPlainLine } from "../../../src/config/plain_line.ts";

Deno.test("readPlainLine() agrees with the full parser", () => {
  const lines = [
    "",
    "serve",
    "--",
    "--port 6380 --persistence off --workers 1",
    "serve -p 6380 --max_clients=5 --no-persistence",
    "--port=",
    "--port 1 --port 2",
    "--host ::1 --host 127.0.0.1",
    "--dashboard-readonly --port 1",
    "--ttl-rule a:=5s --ttl-rule b:=6s --ttl-rule c:=7s",
  ];
  for (const line of lines) {
    const argv = line.split(" ").filter((word) => word !== "");
    const whole = readCommandLine(argv, null), plain = readPlainLine(argv);
    assert.ok("texts" in whole && plain !== null, line);
    assert.deepEqual(new Map([...plain].sort()), new Map([...whole.texts].sort()), line);
  }
});

Deno.test("readPlainLine() leaves help and errors to the full parser", () => {
  const lines = [
    "--help",
    "-h",
    "help",
    "--version",
    "-V",
    "version",
    "--prot 1",
    "--port",
    "again",
  ];
  for (
    const line of [...lines, "serve again", "--port 1 ping", "--no-host", "--data-dir --port 1"]
  ) {
    assert.equal(readPlainLine(line.split(" ")), null, line);
  }
});
