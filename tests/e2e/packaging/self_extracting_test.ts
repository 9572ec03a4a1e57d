// suite: long
// The self-extracting file: where it unpacks, what the server inherits, and how it fails.
import assert from "node:assert/strict";
import { existsSync, readdirSync, utimesSync } from "node:fs";
import { VERSION } from "../../../src/version.ts";
import { writeSelfExtractingFile } from "../../../tools/build/self_extracting_file.ts";
import {
  findProgram,
  needs,
  needsAll,
  needsLinux,
  needsNamespaces,
  needsUnix,
} from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { freePort } from "../../support/servers/free_port.ts";
import { PackagedServer } from "./packaged_server.ts";
import { outputOf, type ProgramResult, run, withMounts } from "./program_run.ts";

const UNIX = needsUnix("a POSIX shell");
const PRINTS_VERSION: ProgramResult = { code: 0, stdout: `mayfly ${VERSION}\n`, stderr: "" };
const PATH = "/usr/bin:/bin";
const DAY_S = 86_400;

const scratch = new DataDirectory();
addEventListener("unload", () => scratch[Symbol.dispose]());
const FILE = `${newFolder()}/may fly`;
if (!UNIX.ignore) await writeSelfExtractingFile(FILE);
/** For the tests that leave the unpacked folder as it was, because unpacking takes a second. */
const SHARED = newFolder();

function newFolder(): string {
  return Deno.realPathSync(Deno.makeTempDirSync({ dir: scratch.path, prefix: "it's a földer " }));
}

/** Runs `command --version` with only these variables. */
function version(env: Record<string, string>, command = [FILE]): Promise<ProgramResult> {
  return run([...command, "--version"], { env: { PATH, ...env }, clearEnv: true });
}

async function assertRefuses(root: string, cause: RegExp, command = [FILE]): Promise<void> {
  const { code, stdout, stderr } = await version({ MAYFLY_UNPACK_DIR: root }, command);
  assert.deepEqual([code, stdout], [1, ""], stderr);
  assert.match(stderr, /^mayfly: /);
  assert.match(stderr, cause);
}

/** Returns the folder that the file has unpacked in SHARED. */
async function sharedFolder(): Promise<string> {
  assert.deepEqual(await version({ MAYFLY_UNPACK_DIR: SHARED }), PRINTS_VERSION);
  return `${SHARED}/${readdirSync(SHARED)[0]}`;
}

function serveFlags(): string[] {
  return ["--port", `${freePort()}`, "--http-port", "0", "--workers", "1"];
}

Deno.test(
  "concurrent first starts unpack one private folder, which later starts reuse",
  UNIX,
  async () => {
    const HOME = newFolder();
    const command = ["sh", "-c", 'umask 000; exec "$0" "$@"', FILE];
    for (const result of await Promise.all([1, 2, 3].map(() => version({ HOME }, command)))) {
      assert.deepEqual(result, PRINTS_VERSION);
    }
    const root = `${HOME}/.local/share/mayfly`;
    assert.match(readdirSync(root).join(), RegExp(`^mayfly-${VERSION}-[0-9a-f]{16}$`));
    const folder = `${root}/${readdirSync(root)[0]}`;
    for (const path of [root, folder]) assert.equal(Deno.statSync(path).mode! & 0o777, 0o700);
    const { ino } = Deno.statSync(folder);
    assert.deepEqual(await version({ HOME }), PRINTS_VERSION);
    assert.equal(Deno.statSync(folder).ino, ino);
    assert.deepEqual(readdirSync(HOME), [".local"]);
  },
);

Deno.test(
  "the file unpacks into the temporary folder if others can write the home",
  UNIX,
  async () => {
    const env = { HOME: newFolder(), TMPDIR: newFolder() };
    Deno.chmodSync(env.HOME, 0o770);
    assert.deepEqual(await version(env), PRINTS_VERSION);
    assert.equal(readdirSync(`${env.TMPDIR}/mayfly-${Deno.uid()}`).length, 1);
  },
);

Deno.test(
  "the file unpacks with BusyBox's shell and tools",
  needsAll(UNIX, needs("busybox")),
  async () => {
    const bin = newFolder();
    await outputOf(["busybox", "--install", "-s", bin]);
    const env = { PATH: bin, MAYFLY_UNPACK_DIR: newFolder() };
    assert.deepEqual(await version(env, [`${bin}/sh`, FILE]), PRINTS_VERSION);
  },
);

Deno.test(
  "the file unpacks under bash, through a relative link on PATH",
  needsAll(UNIX, needs("bash")),
  async () => {
    const cwd = newFolder();
    Deno.symlinkSync(FILE, `${cwd}/mayfly`);
    const env = { PATH: `.:${PATH}`, MAYFLY_UNPACK_DIR: "-unpacked", CDPATH: "/" };
    const command = ["bash", "--posix", "mayfly", "ping", "--help"];
    assert.match(await outputOf(command, { cwd, env, clearEnv: true }), /^Usage: mayfly ping/);
    assert.match(await outputOf(["env", "mayfly", "--help"], { cwd, env }), /^Usage: mayfly /);
  },
);

Deno.test(
  "the server takes over the process, with its directory and umask",
  needsLinux("/proc"),
  async () => {
    const cwd = newFolder();
    // The files of the user's own project must not matter.
    for (const name of ["deno.json", "package.json", "deno.lock", ".npmrc"]) {
      Deno.writeTextFileSync(`${cwd}/${name}`, "{ invalid");
    }
    const script = 'cd "$0"; umask 027; echo "shell $$"; exec env "$@"';
    const variables = [`MAYFLY_UNPACK_DIR=${SHARED}`, "LC_ALL=POSIX", "name=mine", `PATH=${PATH}`];
    await using server = await PackagedServer.start([
      "sh",
      "-c",
      script,
      cwd,
      ...variables,
      FILE,
      ...serveFlags(),
    ]);
    assert.match(server.output, RegExp(`^shell ${server.pid}$`, "m"));
    assert.match(server.procFile("status"), /^Name:\tmayfly\nUmask:\t0027$/m);
    assert.ok(existsSync(`${cwd}/data`));
    const environment = server.procFile("environ").split("\0");
    for (const each of [...variables, "DENO_NO_UPDATE_CHECK=1"]) {
      assert.ok(
        environment.includes(each),
        each,
      );
    }
  },
);

Deno.test("arguments, standard input and exit codes pass through a first start", UNIX, async () => {
  const cwd = newFolder();
  const env = { MAYFLY_UNPACK_DIR: newFolder() };
  const name = `a "b" $c *`;
  const { code, stderr } = await run([
    "sh",
    "-c",
    'echo nonsense | "$@"',
    "sh",
    FILE,
    "wal",
    "load",
    "-",
    name,
  ], { cwd, env });
  assert.notEqual(code, 0);
  assert.match(stderr, /line 1/);
  const refused = await run([FILE, "--port", name], { cwd, env });
  assert.equal(refused.code, 2);
  assert.ok(refused.stderr.includes("$c *"), refused.stderr);
});

Deno.test(
  "the file refuses a folder that others can write, or whose parent they can",
  UNIX,
  async () => {
    const folder = await sharedFolder();
    for (const path of [scratch.path, SHARED, folder, `${folder}/lib/mayfly/bundle/main.js`]) {
      const { mode } = Deno.statSync(path);
      for (const bit of [0o020, 0o002]) {
        Deno.chmodSync(path, mode! | bit);
        try {
          await assertRefuses(
            SHARED,
            RegExp(`another user owns or can write ${RegExp.escape(Deno.realPathSync(path))};`),
          );
        } finally {
          Deno.chmodSync(path, mode!);
        }
      }
    }
  },
);

Deno.test("the file refuses a folder that another user owns", needsNamespaces(), async () => {
  for (const path of [await sharedFolder(), SHARED]) {
    Deno.chownSync(path, 12345, null);
    await assertRefuses(SHARED, /another user owns/).finally(() => Deno.chownSync(path, 0, null));
  }
});

Deno.test("the file reports a damaged folder, and unpacks it again", UNIX, async () => {
  const folder = await sharedFolder();
  const damages = [
    () => Deno.removeSync(`${folder}/lib/mayfly/bundle/threads/disk_thread.js`),
    () => Deno.writeTextFileSync(`${folder}/lib/mayfly/mayfly`, "\0", { append: true }),
  ];
  for (const damage of damages) {
    damage();
    const stderr = `mayfly: ${folder} is damaged; unpacking it again\n`;
    assert.deepEqual(await version({ MAYFLY_UNPACK_DIR: SHARED }), { ...PRINTS_VERSION, stderr });
  }
  assert.equal(await sharedFolder(), folder);
});

Deno.test("an incomplete file says so, and leaves nothing behind", UNIX, async () => {
  const root = newFolder();
  const path = `${newFolder()}/mayfly`;
  const bytes = Deno.readFileSync(FILE);
  await sharedFolder();
  for (const length of [1500, 1 << 20, bytes.length - 1]) {
    Deno.writeFileSync(path, bytes.subarray(0, length), { mode: 0o755 });
    for (const each of [root, SHARED]) await assertRefuses(each, /damaged or incomplete/, [path]);
  }
  Deno.writeFileSync(path, bytes.fill(0, 1 << 20));
  await assertRefuses(root, /it is damaged or incomplete/, [path]);
  assert.deepEqual(readdirSync(root), []);
});

Deno.test("the file names a read-only, noexec or full location", needsNamespaces(), async () => {
  const root = newFolder();
  const onTmpfs = (options: string) =>
    withMounts([["-t", "tmpfs", "-o", `mode=700,${options}`, "test", root]], [FILE]);
  await assertRefuses(root, /it is read-only; set MAYFLY_UNPACK_DIR/, onTmpfs("ro"));
  await assertRefuses(`${root}/new`, /cannot create .*Read-only file system/, onTmpfs("ro"));
  await assertRefuses(root, /No space left on device|Wrote only/, onTmpfs("size=1m"));
  await sharedFolder();
  const shared = (option: string) => withMounts([["--bind", "-o", option, SHARED, SHARED]], [FILE]);
  await assertRefuses(SHARED, /mounted noexec; set MAYFLY_UNPACK_DIR/, shared("noexec"));
});

Deno.test(
  "a start succeeds after one was killed while it unpacked",
  needsLinux("process groups"),
  async () => {
    const env = { MAYFLY_UNPACK_DIR: newFolder() };
    const root = env.MAYFLY_UNPACK_DIR;
    // This gzip delivers part of the archive, and then waits to be killed.
    const bin = newFolder();
    const gzip =
      `#!/bin/sh\nPATH=${PATH}\ngzip "$@" | head -c 1000000\n: >"$0.stalled"\nexec sleep 600\n`;
    Deno.writeTextFileSync(`${bin}/gzip`, gzip, { mode: 0o755 });
    const first = new Deno.Command(FILE, { env: { ...env, PATH: bin }, detached: true }).spawn();
    await until("unpacking stalls", () => existsSync(`${bin}/gzip.stalled`));
    Deno.kill(-first.pid, "SIGKILL");
    await first.status;
    assert.match(readdirSync(root).join(), /^mayfly-unpacking\.\w+$/);
    const partial = `${root}/${readdirSync(root)[0]}`;
    assert.deepEqual(await version(env), PRINTS_VERSION);
    assert.ok(existsSync(partial), "a recent folder may belong to a concurrent start");
    utimesSync(partial, 0, Date.now() / 1000 - 2 * DAY_S);
    await version(env);
    assert.ok(!existsSync(partial));
  },
);

Deno.test(
  "a start removes the versions that do not run and were not started for 30 days",
  needsLinux("ETXTBSY"),
  async () => {
    await sharedFolder();
    const ages = { "mayfly-recent": 29, "mayfly-running": 31, "mayfly-unused": 31, "other": 31 };
    for (const [name, days] of Object.entries(ages)) {
      Deno.mkdirSync(`${SHARED}/${name}/lib/mayfly`, { recursive: true });
      Deno.copyFileSync("/bin/sh", `${SHARED}/${name}/lib/mayfly/mayfly`);
      Deno.writeTextFileSync(`${SHARED}/${name}/checksums`, "");
      utimesSync(`${SHARED}/${name}`, 0, Date.now() / 1000 - days * DAY_S);
    }
    await using _running = new Deno.Command(`${SHARED}/mayfly-running/lib/mayfly/mayfly`, {
      stdin: "piped",
    }).spawn();
    assert.deepEqual(await version({ MAYFLY_UNPACK_DIR: SHARED }), PRINTS_VERSION);
    assert.deepEqual(Object.keys(ages).filter((name) => !existsSync(`${SHARED}/${name}`)), [
      "mayfly-unused",
    ]);
  },
);

Deno.test("the file names a program that it lacks", needsNamespaces(), async () => {
  // Without `find`, the folders' owners would go unchecked.
  const hidden = withMounts([["--bind", "/dev/null", findProgram("find", PATH)!]], [FILE]);
  await assertRefuses(SHARED, /the program find is not installed/, hidden);
});

Deno.test(
  "the file uses the temporary folder if the home is noexec or full",
  needsNamespaces(),
  async () => {
    const env = { HOME: newFolder(), TMPDIR: newFolder() };
    for (const option of ["noexec", "size=50m"]) {
      const command = withMounts(
        [["-t", "tmpfs", "-o", `mode=700,${option}`, "test", env.HOME]],
        [FILE],
      );
      assert.deepEqual(await version(env, command), PRINTS_VERSION);
    }
    assert.equal(readdirSync(`${env.TMPDIR}/mayfly-${Deno.uid()}`).length, 1);
  },
);

Deno.test("the file says that it needs /proc", needsNamespaces(), async () => {
  const hidden = withMounts([["-t", "tmpfs", "test", "/proc"]], [FILE]);
  await assertRefuses(SHARED, /cannot run without \/proc/, hidden);
});

Deno.test(
  "systemd does not clean the folder of a running server",
  needs("systemd-analyze"),
  async () => {
    const root = Deno.makeTempDirSync({ dir: scratch.path });
    const rules = `${scratch.path}/clean.conf`;
    Deno.writeTextFileSync(rules, `e ${root} - - - 0\n`);
    const clean = () => outputOf(["systemd-tmpfiles", "--clean", rules]);
    const command = [
      "env",
      `MAYFLY_UNPACK_DIR=${root}`,
      FILE,
      ...serveFlags(),
      "--persistence",
      "off",
    ];
    {
      await using _server = await PackagedServer.start(command);
      await clean();
      assert.ok(existsSync(`${root}/${readdirSync(root)[0]}/lib/mayfly/bundle/main.js`));
    }
    await clean();
    assert.deepEqual(readdirSync(root), []);
  },
);

Deno.test("MAYFLY_UNPACK_TRUST_PARENTS accepts only writable ancestors", UNIX, async () => {
  const volume = newFolder();
  const root = `${volume}/mayfly`;
  const trusting = (word = "yes") =>
    version({ MAYFLY_UNPACK_DIR: root, MAYFLY_UNPACK_TRUST_PARENTS: word });
  Deno.chmodSync(volume, 0o777);
  await assertRefuses(root, /MAYFLY_UNPACK_TRUST_PARENTS=yes, at the risk that .* replaces/);
  assert.equal((await trusting("no")).code, 1);
  assert.deepEqual(await trusting(), PRINTS_VERSION);
  for (const path of [`${root}/${readdirSync(root)[0]}`, root]) {
    Deno.chmodSync(path, 0o777);
    const { code, stderr } = await trusting();
    assert.equal(code, 1);
    assert.ok(stderr.includes(`can write ${path};`), stderr);
  }
});

Deno.test("the file ignores NODE_OPTIONS", UNIX, async () => {
  const env = { MAYFLY_UNPACK_DIR: SHARED, NODE_OPTIONS: "--require /no/such/agent.cjs" };
  assert.deepEqual(await version(env), PRINTS_VERSION);
});
