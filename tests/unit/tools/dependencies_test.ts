// The server's dependency list (deno.json) and that of tests and benchmarks (tests/deno.json).
// `deno task` downloads everything in the root lock file, so the two lists have separate locks.

import assert from "node:assert/strict";
import { ROOT } from "../../support/servers/serve_task.ts";

const read = (path: string) => JSON.parse(Deno.readTextFileSync(ROOT + path));
const server = read("deno.json"), tests = read("tests/deno.json");
const examples = read("examples/deno.json");
const UPDATE = "update both lists, then run `deno install --frozen=false` in . and in tests/";

/** Required by @hono/zod-openapi as peer dependencies, whether or not src/ imports them. */
const PEERS = ["hono", "zod"];

const UNIT_TEST_PACKAGES = Object.entries<string>(server.scopes["./tests/"])
  .filter(([, specifier]) => specifier.startsWith("npm:"));

function sourcesIn(folder: string): string {
  return [...Deno.readDirSync(folder)].map(({ name, isDirectory }) => {
    if (isDirectory) return sourcesIn(`${folder}/${name}`);
    return name.endsWith(".ts") ? Deno.readTextFileSync(`${folder}/${name}`) : "";
  }).join("\n");
}

Deno.test("deno.json lists only packages that the server or its build imports", () => {
  const sources = sourcesIn(`${ROOT}src`) + sourcesIn(`${ROOT}tools/build`);
  const unused = Object.keys(server.imports).filter((name) =>
    !PEERS.includes(name) && !new RegExp(`(?:from |import\\()"${name}["/]`).test(sources)
  );
  assert.deepEqual(unused, [], "these belong in tests/deno.json only");
});

Deno.test("tests run the server's code with the server's packages and settings", () => {
  for (const [name, specifier] of [...Object.entries(server.imports), ...UNIT_TEST_PACKAGES]) {
    assert.equal(tests.imports[name], specifier, `${name}: ${UPDATE}`);
  }
  const locked = read("tests/deno.lock").npm;
  for (const id of Object.keys(read("deno.lock").npm)) assert.ok(id in locked, `${id}: ${UPDATE}`);
  for (const setting of ["unstable", "nodeModulesDir", "compilerOptions"]) {
    assert.deepEqual(tests[setting], server[setting], setting);
  }
  assert.equal(tests.fmt.lineWidth, server.fmt.lineWidth);
});

Deno.test("the server downloads only two small packages of the tests", () => {
  const serverSpecifiers = Object.values<string>(server.imports);
  const others = Object.keys(read("deno.lock").specifiers)
    .filter((locked) => !serverSpecifiers.some((specifier) => specifier.startsWith(locked)));
  assert.deepEqual(others, [tests.imports["@msgpack/msgpack"], tests.imports["fast-check"]]);
});

Deno.test("plain deno test selects the short unit tests, and asks once for permissions", () => {
  assert.deepEqual(server.test, {
    include: ["tools/gate/short_unit_tests.ts"],
    permissions: { all: true },
  });
});

Deno.test("only seeded_fast_check.ts imports fast-check", () => {
  assert.equal(sourcesIn(`${ROOT}tests`).match(/^import .* from "fast-check"/gm)?.length, 1);
});

Deno.test("the examples use the packages that the tests have downloaded", () => {
  const locked = read("tests/deno.lock").npm;
  for (const [name, specifier] of Object.entries(examples.imports)) {
    assert.equal(specifier, tests.imports[name], name);
  }
  // The suffix of an ID lists optional peers, of which the tests have more.
  const versions = new Set(Object.keys(locked).map((id) => id.split("_")[0]));
  for (const id of Object.keys(read("examples/deno.lock").npm)) {
    assert.ok(versions.has(id.split("_")[0]), id);
  }
});

Deno.test("all lock files are frozen", () => {
  const agents = read("tests/support/proxy/agents/javascript/deno.json");
  for (const { lock } of [server, tests, examples, agents, read("bench/demo/trained/deno.json")]) {
    assert.deepEqual(lock, { frozen: true });
  }
});
