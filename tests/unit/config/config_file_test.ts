// The config file's parser and CONFIG REWRITE: accepted syntaxes, errors, and preserved formatting.

import assert from "node:assert/strict";
import { parseConfigFile } from "../../../src/config/config_file.ts";
import { rewriteConfigFile } from "../../../src/config/config_rewrite.ts";
import type { FlagName } from "../../../src/config/flags.ts";

function settingsOf(text: string): Record<string, string> {
  const parsed = parseConfigFile(text);
  assert.ok("ok" in parsed, `${JSON.stringify(text)}: ${JSON.stringify(parsed)}`);
  return Object.fromEntries([...parsed.ok].map(([name, setting]) => [name, setting.text]));
}

function errorOf(text: string): string {
  const parsed = parseConfigFile(text);
  assert.ok("error" in parsed, `accepted: ${JSON.stringify(text)}`);
  assert.doesNotMatch(parsed.error, /secret/);
  return parsed.error;
}

Deno.test("parseConfigFile() reads every line, whichever line ends an editor writes", () => {
  for (const end of ["\n", "\r\n", "\r"]) {
    const text = ["# cache", "requirepass secret", "", "port 6380"].join(end);
    assert.deepEqual(settingsOf(text), { requirepass: "secret", port: "6380" });
    assert.deepEqual(settingsOf(text + end), { requirepass: "secret", port: "6380" });
  }
  assert.match(errorOf("port 1\r\n\r\nnosuch 1"), /^line 3: unknown setting "nosuch"/);
});

Deno.test("parseConfigFile() refuses a line that some programs read as two, with its number", () => {
  for (const mark of ["\u2028", "\u2029", "\x85", "\v", "\f"]) {
    assert.match(
      errorOf(`port 1\nrequirepass secret${mark}max-clients 50`),
      /^line 2: it contains U\+/,
    );
    assert.match(errorOf(`# cache${mark}requirepass secret`), /^line 1: it contains U\+/);
    assert.deepEqual(settingsOf(`# cache${mark}\nrequirepass secret${mark}\n`), {
      requirepass: "secret",
    });
  }
});

Deno.test("parseConfigFile() accepts the line syntaxes of other config formats", () => {
  for (
    const line of ["port=1", "port = 1", "port: 1", "MAYFLY_PORT=1", "--port 1", "port\u00a01"]
  ) {
    assert.deepEqual(settingsOf(line), { port: "1" }, line);
  }
  assert.deepEqual(settingsOf("\ufeffport 1 # main\n\ufeffmax_clients '5' # few"), {
    port: "1",
    "max-clients": "5",
  });
  assert.deepEqual(settingsOf("host: ::1\nttl-rule=a:*=5"), { host: "::1", "ttl-rule": "a:*=5" });
  assert.deepEqual(settingsOf("bind ::1"), { host: "::1" });
});

Deno.test("parseConfigFile() accepts an empty value where it has a meaning", () => {
  assert.deepEqual(settingsOf('notify-keyspace-events ""'), { "notify-keyspace-events": "none" });
  assert.match(errorOf("notify-keyspace-events"), /has no value/);
  assert.match(errorOf('port ""'), /has no value/);
});

Deno.test("parseConfigFile() never guesses what belongs to a password", () => {
  for (const line of ["requirepass secret", "requirepass=secret", "requirepass 'secret' # x"]) {
    assert.deepEqual(settingsOf(line), { requirepass: "secret" }, line);
  }
  assert.deepEqual(settingsOf('requirepass "a # b"'), { requirepass: "a # b" });
  assert.deepEqual(settingsOf("requirepass #a b"), { requirepass: "#a b" });
  const doubtful = [
    "= secret",
    "=secret",
    ": secret",
    "secret # x",
    '"secret',
    "\u201csecret\u201d",
  ];
  for (const value of [...doubtful, "se\u200bcret"]) {
    assert.match(errorOf(`requirepass ${value}`), /^line 1: /, value);
  }
});

Deno.test("rewriteConfigFile() changes only values, and keeps line endings, separators, quotes and comments", () => {
  const values = new Map<FlagName, string>([
    ["port", "7"],
    ["max-clients", "8"],
    ["fsync", "never"],
  ]);
  for (const end of ["\n", "\r\n", "\r"]) {
    const lines = ["# all", "  port = 1 # main", 'max-clients "5"', "maxmemory 64 MB", ""];
    const wanted = ["# all", "  port = 7 # main", 'max-clients "8"', "maxmemory 64 MB"];
    const rewritten = rewriteConfigFile(
      lines.join(end),
      new Map([...values, ["maxmemory", "67108864"]]),
      "0",
    );
    assert.equal(rewritten, [...wanted, "fsync never", ""].join(end));
  }
  assert.equal(rewriteConfigFile("port 1", values, "0"), "port 7\nmax-clients 8\nfsync never\n");
  assert.equal(rewriteConfigFile("", new Map([["port", "6379"]]), "0"), "");
});
