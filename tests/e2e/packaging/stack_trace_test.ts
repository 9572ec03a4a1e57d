// suite: long
// Exceptions that are planted in a copy of the source are logged by its bundle with file and line.
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { currentBundle } from "../../../tools/build/server_bundle.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { ROOT } from "../../support/servers/serve_task.ts";
import { freePort, runMayfly, startServer } from "../../support/servers/server.ts";

const START_OF_RUN = /^(?:async )?function run\(.*?\{\n(?= {2}const)/ms;
const START_OF_ONMESSAGE = /^scope\.onmessage = .*\n/m;
const END_OF_FILE = /$/;

/** Each exception's file, and the code after which it is thrown. */
const PLACES = {
  main: ["startup/serve.ts", /await supervisor\.start\(\);\n/],
  tool: ["cli/ping.ts", /\.action\(.*\n/],
  handler: ["commands/connection/connection.ts", /^function echo\(.*\n/m],
  worker: ["threads/worker_thread.ts", START_OF_ONMESSAGE],
  wal: ["threads/wal_thread.ts", START_OF_RUN],
  snapshot: ["threads/snapshot_thread.ts", START_OF_ONMESSAGE],
  disk: ["threads/disk_thread.ts", START_OF_RUN],
  cluster: ["threads/cluster_thread.ts", START_OF_ONMESSAGE],
  loadingWorker: ["engine/engine.ts", END_OF_FILE],
  loadingWal: ["threads/wal_thread.ts", END_OF_FILE],
  loadingDisk: ["threads/disk_thread.ts", END_OF_FILE],
} as const;
type Place = keyof typeof PLACES;

/** Builds `root/shipped`, and removes its source. Returns the top frame of each exception. */
async function buildPlanted(root: string): Promise<Record<string, string>> {
  for (const path of ["deno.json", "deno.lock", "tools/build", "src"]) {
    cpSync(ROOT + path, root + path, { recursive: true });
  }
  const frames: Record<string, string> = {};
  for (const [name, [file, anchor]] of Object.entries(PLACES)) {
    const planted = `if (Deno.env.get("MAYFLY_PLANTED") === "${name}") throw TypeError("planted");`;
    const text = Deno.readTextFileSync(`${root}src/${file}`).replace(anchor, `$&${planted}\n`);
    assert.ok(text.includes(planted), `${file} lacks ${anchor}`);
    Deno.writeTextFileSync(`${root}src/${file}`, text);
    frames[name] = `src/${file}:${text.split("\n").indexOf(planted) + 1}`;
  }
  Deno.renameSync(root + await currentBundle(root), `${root}shipped`);
  Deno.removeSync(`${root}src`, { recursive: true });
  return frames;
}

Deno.test("the bundle logs stack traces with the source's files and lines", async (t) => {
  const root = `${Deno.makeTempDirSync({ prefix: "mayfly (größe) " })}/`;
  using _cleanup = { [Symbol.dispose]: () => Deno.removeSync(root, { recursive: true }) };
  const frames = await buildPlanted(root);
  const optionsOf = (place: Place) => ({
    mainPath: `${root}shipped/main.js`,
    env: { MAYFLY_PLANTED: place },
    workers: 1,
    expectsExceptions: true,
  });
  const assertTrace = (place: Place, log: string): void => {
    assert.equal(/planted\\n {4}at ([\w/.:]+)/.exec(log)?.[1], frames[place], log);
    // If a thread cannot load, Deno prints a trace of its own on further lines.
    assert.doesNotMatch(log, /planted.*shipped\//);
  };
  const crash = async (place: Place, flags: readonly string[]): Promise<string> => {
    const args = ["serve", "--port", `${freePort()}`, "--workers", "1", "--maxmemory", "64mb"];
    const dataDir = ["--data-dir", Deno.makeTempDirSync({ dir: root })];
    const { code, stderr } = await runMayfly([...args, ...dataDir, ...flags], optionsOf(place));
    assert.equal(code, 70, stderr);
    return stderr;
  };

  const disk = ["--disk-cache", "64mb"], json = ["--log-format", "json"];
  const crashes: [Place, ...string[]][] = [
    ["main"],
    ["main", ...json],
    ["worker", ...json],
    ["wal"],
    ["disk", ...disk],
    ["cluster", "--cluster", `nats://127.0.0.1:${freePort()}`],
    ["loadingWorker"],
    ["loadingWal"],
    ["loadingDisk", ...disk],
  ];
  for (const [place, ...flags] of crashes) {
    await t.step(place, async () => assertTrace(place, await crash(place, flags)));
  }

  await t.step("snapshot", async () => {
    const flags = ["--persistence", "on", "--data-dir", `${root}data`];
    await using server = await startServer({ ...optionsOf("snapshot"), flags });
    using client = await connect(server.port);
    await assert.rejects(client.command("SAVE"));
    assert.equal(await server.exit(60_000), 70);
    assertTrace("snapshot", server.output().stderr);
  });

  await t.step("handler", async () => {
    await using server = await startServer(optionsOf("handler"));
    using client = await connect(server.port);
    assert.match(String(plain(await client.command("ECHO", "a"))), /^-ERR/);
    await server.untilLogged(/planted.* at src\/engine\/engine\.ts:\d+.*\n/);
    assertTrace("handler", server.output().stderr);
  });

  await t.step("tool", async () => {
    const { stderr } = await runMayfly(["ping", "--port", `${freePort()}`], optionsOf("tool"));
    assertTrace("tool", stderr);
    assert.match(stderr, / at commander@[\d.]+\/lib\/command\.js:\d+/);
  });

  await t.step("a frame stays as it is if its table cannot be read", async () => {
    Deno.removeSync(`${root}shipped/main.js.lines`);
    assert.match(await crash("main", []), /planted.*shipped\/main\.js:\d+:\d+/);
  });
});
