// The model proxy's settings, from flags, variables and the config file.
import assert from "node:assert/strict";
import type { Config } from "../../../src/config/config.ts";
import { parseConfig } from "../../support/engine/parsed_config.ts";

const FACTS = { coreCount: 2, memoryBytes: 2 ** 33 };
const MODEL = "http://model:8000";

interface Sources {
  readonly argv?: readonly string[];
  readonly env?: Record<string, string>;
  readonly file?: string;
}

function parsed({ argv = [], env = { MAYFLY_PROXY: MODEL }, file }: Sources) {
  const line = file === undefined ? [...argv] : [...argv, "--config", "f"];
  return parseConfig(line, env, FACTS, () => ({ ok: `${file}\nmaxmemory-policy allkeys-lru` }));
}

function accepted(sources: Sources): Config {
  const result = parsed(sources);
  assert.ok("ok" in result, JSON.stringify([sources, result]));
  return result.ok;
}

function refused(sources: Sources): string {
  const result = parsed(sources);
  assert.ok("error" in result, `accepted: ${JSON.stringify(sources)}`);
  assert.doesNotMatch(result.error, /\n|s3cret/);
  return result.error;
}

const withProxy = (env: Record<string, string>) => ({ env: { MAYFLY_PROXY: MODEL, ...env } });

Deno.test("the proxy's password comes from any source, with a warning only for the flag", () => {
  const flag = accepted({ argv: ["--proxy-password", 's3cret "#1'] });
  assert.equal(flag.proxyPassword, 's3cret "#1');
  assert.match(flag.warnings.join(), /^--proxy-password is on the command line, where ps shows/);
  assert.doesNotMatch(flag.warnings.join(), /s3cret/);
  for (
    const sources of [
      withProxy({ MAYFLY_PROXY_PASSWORD: 's3cret "#1' }),
      withProxy({ MAYFLY_PROXY_PASSWORD: 's3cret "#1', MAYFLY_PROXY_PASSWORD_FILE: "" }),
      { file: String.raw`proxy-password "s3cr\x65t \"#1"` },
    ]
  ) {
    const { proxyPassword, warnings } = accepted(sources);
    assert.deepEqual([proxyPassword, warnings], ['s3cret "#1', []]);
  }
  assert.match(
    refused({ argv: ["--proxy-password-file", "p"], file: "proxy-password s3cret" }),
    /both set: use only one/,
  );
});

Deno.test("a proxy password that a header cannot carry is refused", () => {
  for (
    const [password, error] of [
      ["s3creté", /^MAYFLY_PROXY_PASSWORD has a character .* printable ASCII/],
      ["s3cret\t1", /printable ASCII/],
      [" s3cret", /starts or ends with a space/],
      ["s3cret ", /starts or ends with a space/],
      ["s3cret\n", /contains U\+000A/],
      ["s3cret".repeat(100), /1 to 512 characters/],
    ] as const
  ) assert.match(refused(withProxy({ MAYFLY_PROXY_PASSWORD: password })), error);
});

Deno.test("an empty proxy password is refused instead of leaving the port open", () => {
  for (const name of ["proxy-password", "proxy-password-file"]) {
    const variable = `MAYFLY_${name.toUpperCase().replaceAll("-", "_")}`;
    assert.match(refused({ argv: [`--${name}`, ""] }), /must be/);
    assert.match(refused({ file: `${name} ""` }), /has no value/);
    assert.match(refused(withProxy({ [variable]: "" })), RegExp(`^${variable} is empty`));
    accepted({ env: { [variable]: "" } });
  }
});

Deno.test("a password file for a proxy that is off is neither read nor reported", () => {
  const { proxyPasswordFile, warnings } = accepted({ env: { MAYFLY_PROXY_PASSWORD_FILE: "p" } });
  assert.deepEqual([proxyPasswordFile, warnings], [null, []]);
});

Deno.test("the drain time may be 0, and the connect timeout may not", () => {
  assert.equal(accepted({ argv: ["--proxy-drain-time", "0"] }).proxyDrainMs, 0);
  assert.equal(accepted({ argv: ["--proxy-connect-timeout", "1"] }).proxyConnectTimeoutMs, 1000);
  assert.match(refused({ argv: ["--proxy-drain-time", "30d"] }), /up to 1d; or 0 for no wait/);
  for (const text of ["0", "0.1ms", "2h"]) {
    assert.match(refused({ argv: ["--proxy-connect-timeout", text] }), /above 0 and up to 1h/);
  }
});

Deno.test("startup says what a proxy without a password does with remote clients", () => {
  const warnings = (...argv: string[]) => accepted({ argv }).warnings.join("\n");
  const remote = ["--host", "0.0.0.0"], open = ["--protected-mode", "no"];
  assert.match(warnings(...remote), /^the proxy .* rejects remote clients .*MAYFLY_PROXY_PASSWORD/);
  assert.match(warnings(...remote, ...open), /^the proxy .* any client that can reach its port/);
  assert.equal(warnings(...open), "");
  assert.equal(warnings(...remote, ...open, "--proxy-password-file", "p"), "");
  assert.equal(warnings(...remote, ...open, "--proxy", "off"), "");
});

Deno.test("the proxy's settings accept the spellings of other settings", () => {
  const routes = [{ prefix: "/b", url: "http://b" }, { prefix: "", url: "http://a/v1" }];
  const lists = (a: string, b: string) => [" ", ",", ", ", ";"].map((between) => a + between + b);
  for (
    const [name, field, expected, texts] of [
      ["proxy", "proxyRoutes", routes, lists("HTTP://a/v1", "/b=http://b/")],
      ["proxy", "proxyRoutes", [], ["off", "No"]],
      ["proxy-cache-path", "proxyCachePaths", ["/a", "/B/*"], lists("/a", "/B/*")],
      ["proxy-ignore-header", "proxyIgnoredHeaders", ["x-a", "x-b"], lists("X-A", "x-b")],
      ["proxy-ttl", "proxyTtlMs", 5_400_000, ["5400", "1.5H", "90 m"]],
      ["proxy-drain-time", "proxyDrainMs", 0, ["0", "0 s"]],
      ["proxy-connect-timeout", "proxyConnectTimeoutMs", 1500, ["1.5", "1500 MS"]],
      ["proxy-other-paths", "proxyPassesOtherPaths", false, ["No", "off", "FALSE", "0"]],
      ["proxy-cache-sampled", "proxyCachesSampled", true, ["Yes", "on", "TRUE", "1"]],
      ["proxy-port", "proxyPort", 8080, ["8080", "08080"]],
    ] as const
  ) {
    const variable = `MAYFLY_${name.toUpperCase().replaceAll("-", "_")}`;
    const env = name === "proxy" ? {} : { MAYFLY_PROXY: MODEL };
    for (const text of texts) {
      for (
        const sources of [
          ...[text, ` ${text}\r\n`].map((each) => ({
            env: { ...env, [variable]: each },
          })),
          { env, file: `${name} ${text} # comment` },
          { env, file: `\ufeff${name.toUpperCase()} = '${text}'\r` },
          { env, file: `${name.replaceAll("-", "_")}: ${text}` },
          { env, file: `${variable}=${text}` },
        ]
      ) assert.deepEqual(accepted(sources)[field], expected, JSON.stringify(sources));
    }
  }
  assert.deepEqual(accepted({ env: {}, file: `proxy ${MODEL}\nproxy ""` }).proxyRoutes, []);
  assert.equal(accepted(withProxy({ MAYFLY_PROXY_PORT: "tcp://10.0.0.1:80" })).proxyPort, 7272);
  const { notices } = accepted(withProxy({ MAYFLY_PROXY_IGNORE_HEADER: "Authorization" }));
  assert.match(notices.join(), /all clients share their answers/);
});

Deno.test("a time that rounds to 0 or is ambiguous is refused", () => {
  for (const text of ["0.1ms", "1.500", "1,5h", "1 5s"]) {
    assert.match(refused({ argv: ["--proxy-ttl", text] }), /must be a number of seconds/);
  }
});

Deno.test("a refused --proxy names the mistake and its line, but not the URL", () => {
  for (
    const [text, mistake] of Object.entries({
      "http://u:s3cret@a": "the URL has credentials",
      "http://a?key=s3cret": "the URL has a query",
      "s3cret:8000": "the URL does not start with http://",
      "http://s3cret:99999": "the URL has an invalid host or port",
      "s3cret=http://a": "the URL needs a prefix of a slash",
      "http://${s3cret}:8000": "the URL has a variable",
      'http://a/s3cret"': "the URL has a quote",
      "http://a/v1,": "URL 2 is empty",
      "http://a/v1,http://s3cret/v1": "URL 2 needs its own prefix",
    })
  ) assert.match(refused({ argv: ["--proxy", text] }), RegExp(`: ${mistake}`));
  const file = "proxy /a=http://a\nproxy s3cret\nproxy /c=http://c";
  assert.match(refused({ env: {}, file }), /^"f", line 2: proxy .*: URL 2 does not start with/);
  assert.match(refused({ argv: ["--proxy", MODEL, "/b=http://s3cret"] }), /several with commas/);
});

Deno.test("a mistyped proxy password is not repeated in the error", () => {
  assert.match(refused({ argv: ["--proxy-password", "my", "s3cret"] }), /quote a password/);
  assert.match(refused({ argv: ["--proxy-password=", "s3cret"] }), /quote a password/);
  assert.match(refused({ argv: ["--proxy-password:s3cret"] }), /must be two arguments/);
  assert.match(refused({ file: 'proxy-password"s3cret"' }), /unknown setting/);
});

Deno.test("each --proxy-ignore-text is one pattern, with its spaces and backslashes", () => {
  const patterns = ["Today is \\w+", "\\d{4}, (a|b)"];
  const replay = ["--proxy-replay", "a"];
  const sources: Sources[] = [
    { argv: [...replay, ...patterns.flatMap((each) => ["--proxy-ignore-text", each])] },
    { argv: replay, ...withProxy({ MAYFLY_PROXY_IGNORE_TEXT: `${patterns.join("\n")}\n` }) },
    { argv: replay, file: `proxy-ignore-text ${patterns[0]}\nproxy-ignore-text "${patterns[1]}"` },
  ];
  for (const source of sources) {
    const { proxyIgnoredTexts, warnings } = accepted(source);
    assert.deepEqual([proxyIgnoredTexts, warnings], [patterns, []]);
  }
  assert.match(refused({ argv: ["--proxy-ignore-text", ""] }), /must be a regular expression/);
  const { warnings } = accepted({ argv: ["--proxy-ignore-text", "a"] });
  assert.match(warnings.join(), /has no effect without --proxy-record/);
});

Deno.test("a row rule may name a bare list, and an allowed path needs its method", () => {
  assert.deepEqual(accepted({ argv: ["--proxy-cache-rows", "/a x=[], /b y=z"] }).proxyRowRules, [
    { path: "/a", inputs: "x", outputs: "" },
    { path: "/b", inputs: "y", outputs: "z" },
  ]);
  assert.match(refused({ argv: ["--proxy-cache-rows", "/a x="] }), /bare list/);
  assert.deepEqual(
    accepted({ file: "proxy-allow-path get /a/*\nproxy-allow-path POST /\nproxy-other-paths no" })
      .proxyAllowedPaths,
    [
      { method: "GET", path: "/a/*" },
      { method: "POST", path: "/" },
    ],
  );
  for (const value of ["/a", "GET", "GET a", "FETCH /a", "GET /a?b"]) {
    assert.match(
      refused({ argv: ["--proxy-allow-path", value] }),
      /a method and the end of a path/,
    );
  }
  assert.match(
    JSON.stringify(parsed({ argv: ["--proxy-allow-path", "GET /a"] })),
    /passes all paths/,
  );
});

Deno.test("free hits turn the grace time off, unless it is set or a recording needs it", () => {
  const graceMs = (...flags: string[]): number =>
    accepted({ argv: ["--proxy-hit-usage", "zero", ...flags] }).proxyGraceMs;
  assert.equal(graceMs(), 0);
  assert.equal(graceMs("--proxy-grace-time", "3s"), 3000);
  assert.equal(graceMs("--proxy-record", "recordings"), 300_000);
});
