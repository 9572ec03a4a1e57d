// suite: long
// The npm package: packed, installed into an empty folder, and run there as users do.

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { pathToFileURL } from "node:url";
import { NODE_VERSION_MIN, OLD_NODE_REMEDY } from "../../../src/runtime/node/node_version.ts";
import { TESTED_VERSION } from "../../../src/runtime/deno_version.ts";
import { VERSION } from "../../../src/version.ts";
import { findNode } from "../../../tools/build/node_runtime.ts";
import { runtimeFlags } from "../../../tools/build/runtime_flags.ts";
import { currentBundle, filesIn } from "../../../tools/build/server_bundle.ts";
import { needs, needsAll, needsNodeRuntime, needsUnix } from "../../support/needs.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { USER_KEY, writeParquet } from "../../support/data/parquet_files.ts";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { writeFutureNode } from "../../support/servers/future_node.ts";
import { ask } from "../../support/servers/node_group.ts";
import { s3Environment } from "../../support/servers/s3_server.ts";
import { ROOT } from "../../support/servers/serve_task.ts";
import { freePort } from "../../support/servers/server.ts";
import { outputOf, run as runProgram } from "./program_run.ts";

const DEFAULT_RUNTIME = { MAYFLY_RUNTIME: "" };

Deno.test("package.json has this version, and the pinned runtime", async () => {
  const { version, dependencies, optionalDependencies, scripts } = JSON.parse(
    await Deno.readTextFile(`${ROOT}package.json`),
  );
  assert.equal(version, VERSION);
  assert.deepEqual(optionalDependencies, { deno: TESTED_VERSION });
  // Tasks of this tree would run the launcher of that package in the place of Deno, and fail.
  assert.equal(dependencies, undefined);
  assert.ok(scripts.prepare.includes(`deno@${TESTED_VERSION} `), scripts.prepare);
});

Deno.test("runtimeFlags() has every unstable feature of deno.json, except those of the build", async () => {
  const { unstable } = JSON.parse(await Deno.readTextFile(`${ROOT}deno.json`));
  const atRunTime = unstable.filter((name: string) => name !== "raw-imports");
  assert.deepEqual(
    runtimeFlags().filter((arg) => arg.startsWith("--unstable")),
    atRunTime.map((name: string) => `--unstable-${name}`),
  );
});

Deno.test({
  name:
    "mayfly runs from its npm package in an empty folder, scripts included, and ends with SIGTERM",
  ...needsAll(needsUnix("signals"), needs("npm")),
  async fn(t) {
    const folder = await Deno.makeTempDir({ prefix: "mayfly-npm-" });
    try {
      await run("npm", ["pack", "--silent", "--pack-destination", folder], ROOT);
      const file = `mayfly-${VERSION}.tgz`;
      await run("npm", ["install", "--prefer-offline", "--no-audit", "--no-fund", file], folder);
      const bundle = await currentBundle(ROOT);
      for (const path of filesIn(ROOT, bundle)) {
        const installed = `${folder}/node_modules/mayfly/dist/npm${path.slice(bundle.length)}`;
        assert.ok(Deno.readTextFileSync(installed) === Deno.readTextFileSync(ROOT + path), path);
      }

      const mayfly = `${folder}/node_modules/.bin/mayfly`;
      assert.deepEqual(
        await serve(folder, mayfly, [], async (port) => {
          assert.equal(
            await run(mayfly, ["ping", "--timeout", "30000", "--port", `${port}`], folder),
            "PONG\n",
          );
          using client = await connect(port);
          assert.equal(plain(await client.command("EVAL", "return 6 * 7", "0")), 42);
          assert.match(String(await ask({ port }, "INFO", "server")), /^runtime:Deno/m);
        }),
        { success: true, code: 0, signal: null },
      );
      await t.step({
        name: "it loads and serves a table on the runtime that MAYFLY_RUNTIME selects",
        ...needsNodeRuntime(),
        fn: () => serveTableOnBothRuntimes(folder),
      });
      // It runs a shell that runs the launcher, and ends as that does.
      assert.equal((await serve(folder, "npx", ["mayfly"], async () => {})).success, false);
    } finally {
      await Deno.remove(folder, { recursive: true });
    }
  },
});

Deno.test({
  name: "the npm package runs on Node.js 26 without its optional Deno",
  ...needsAll(needsUnix("signals"), needs("npm"), needsNodeRuntime()),
  async fn(t) {
    using folder = new DataDirectory();
    const cwd = `${folder.path}/my prøject`;
    Deno.mkdirSync(cwd);
    await run("npm", ["pack", "--silent", "--pack-destination", cwd], ROOT);
    const flags = ["--omit=optional", "--prefer-offline", "--no-audit", "--no-fund"];
    await run("npm", ["install", ...flags, `mayfly-${VERSION}.tgz`], cwd);
    assert.ok(!existsSync(`${cwd}/node_modules/deno`));
    const launcher = `${cwd}/node_modules/.bin/mayfly`;
    // `env -i` leaves no PATH, so no Deno can be found.
    const node = ["-i", findNode().path];

    await t.step("it serves, and ends with SIGTERM", async () => {
      const status = await serve(cwd, "env", [...node, launcher], async (port) => {
        assert.equal(await run("env", [...node, launcher, "ping", "-p", `${port}`], cwd), "PONG\n");
        using client = await connect(port);
        assert.equal(plain(await client.command("EVAL", "return 6 * 7", "0")), 42);
        assert.match(String(plain(await client.command("INFO", "server"))), /^runtime:Node\.js /m);
        await loadTable(cwd, [findNode().path, launcher], port, ["-i"]);
      });
      assert.equal(status.code, 0);
    });

    await t.step("it passes its variables to a Node.js that would hide them", () => {
      const args = ["-i", "MAYFLY_FSYNC=x", writeFutureNode(folder.path), launcher, "serve"];
      const { stderr } = new Deno.Command("env", { args, cwd }).outputSync();
      assert.match(new TextDecoder().decode(stderr), /^mayfly: .*MAYFLY_FSYNC/);
    });

    await t.step("it refuses an old Node.js, a missing Deno and an unknown runtime", async () => {
      const asOld = `${cwd}/old.cjs`;
      Deno.writeTextFileSync(
        asOld,
        'Object.defineProperty(process.versions, "node", { value: "26.9.1" })',
      );
      const tooOld = `Node.js 26.9.1 is too old, ${NODE_VERSION_MIN} or later is needed`;
      for (
        const [runtime, message] of [
          ["", `${tooOld}, or the optional package deno. ${OLD_NODE_REMEDY}`],
          ["node", `${tooOld}. ${OLD_NODE_REMEDY}`],
          ["deno", "the optional package deno is not installed"],
          ["bun", 'MAYFLY_RUNTIME must be deno or node, not "bun"'],
        ]
      ) {
        const { code, stderr } = await runProgram(
          [findNode().path, "--require", asOld, launcher, "--version"],
          { env: { MAYFLY_RUNTIME: runtime } },
        );
        assert.deepEqual([code, stderr], [1, `mayfly: cannot start: ${message}\n`]);
      }
    });
  },
});

Deno.test({
  name: "an install from a git URL loads and serves a table, on Deno and on Node.js",
  ...needsAll(needsUnix("signals"), needs("npm", "git"), needsNodeRuntime()),
  async fn() {
    using folder = new DataDirectory();
    const flags = ["--prefer-offline", "--no-audit", "--no-fund"];
    await run("npm", ["install", ...flags, `git+${pathToFileURL(ROOT)}`], folder.path);
    await serveTableOnBothRuntimes(folder.path);
  },
});

/** On each runtime, has the package in `cwd` load a table, and serve its file after a restart. */
async function serveTableOnBothRuntimes(cwd: string): Promise<void> {
  for (const runtime of ["deno", "node"]) {
    const words = [`MAYFLY_RUNTIME=${runtime}`, findNode().path, "node_modules/.bin/mayfly"];
    const flags = ["--data-dir", `data-${runtime}`];
    await serve(cwd, "env", words, (port) => loadTable(cwd, words, port), flags);
    await serve(cwd, "env", words, async (port) => {
      await assertTable(port);
      const info = String(await ask({ port }, "INFO", "server"));
      assert.match(info, new RegExp(`^runtime:${runtime}`, "im"));
    }, flags);
  }
}

/** Has the command `mayfly` load hashes from a file in `cwd` and a table from S3, and reads both. */
async function loadTable(
  cwd: string,
  mayfly: readonly string[],
  port: number,
  flags: readonly string[] = [],
): Promise<void> {
  writeParquet({ path: cwd }, "users.parquet", { id: [7n], spend: [1.5] });
  await run(
    "env",
    [...flags, ...mayfly, "import", "users.parquet", ...USER_KEY, "-p", `${port}`],
    cwd,
  );
  assert.equal(await ask({ port }, "HGET", "user:7", "spend"), "1.5");
  const bytes = Deno.readFileSync(`${cwd}/users.parquet`);
  await using s3 = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    () => new Response(bytes),
  );
  const variables = Object.entries(s3Environment(`http://127.0.0.1:${s3.addr.port}`))
    .map(([name, value]) => `${name}=${value}`);
  const load = ["table", "load", "users", "s3://bucket/users", "--key", "id", "-p", `${port}`];
  await run("env", [...flags, ...variables, ...mayfly, ...load], cwd);
  await assertTable(port);
}

async function assertTable(port: number): Promise<void> {
  assert.deepEqual(
    await ask({ port }, "TABLE.GET", "users", "IDS", "7", "8"),
    [["spend", "1.5"], null],
  );
}

/** Starts a server, and sends SIGTERM to the program after `use`: gives how that ended, once nobody answers any more. */
async function serve(
  cwd: string,
  program: string,
  words: readonly string[],
  use: (port: number) => Promise<void>,
  flags: readonly string[] = ["--persistence", "off"],
): Promise<Deno.CommandStatus> {
  const port = freePort();
  const started = new Deno.Command(program, {
    args: [...words, "serve", "--port", `${port}`, "--http-port", "0", ...flags],
    cwd,
    env: DEFAULT_RUNTIME,
    stdin: "null",
    stdout: "null",
    stderr: "null",
  }).spawn();
  let ended = false;
  const status = started.status.finally(() => ended = true);
  try {
    await until("the server answers", async () => {
      assert.ok(!ended, "the server ended");
      return await answers(port);
    });
    await use(port);
  } finally {
    if (!ended) started.kill("SIGTERM");
  }
  const end = { ...await status };
  await until("the server ends after SIGTERM", async () => !await answers(port));
  return end;
}

/** Returns true once the server has loaded its data. */
async function answers(port: number): Promise<boolean> {
  try {
    using client = await connect(port);
    return typeof plain(await client.command("DBSIZE")) === "number";
  } catch {
    return false;
  }
}

/** Returns the program's output. It runs on the launcher's default runtime, whatever the tests select. */
function run(program: string, args: string[], cwd: string): Promise<string> {
  return outputOf([program, ...args], { cwd, env: DEFAULT_RUNTIME });
}
