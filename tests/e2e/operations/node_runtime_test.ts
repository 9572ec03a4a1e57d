// suite: long
// The server on Node.js: how it is chosen and named, its permissions, and what it does without FFI.
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { dirname } from "node:path";
import { findNode } from "../../../tools/build/node_runtime.ts";
import { checkoutEntry } from "../../../tools/build/server_entry.ts";
import { O_NONBLOCK } from "../../../src/runtime/libc.ts";
import { NODE_VERSION_MIN, OLD_NODE_REMEDY } from "../../../src/runtime/node/node_version.ts";
import { needsAll, needsLinux, needsNodeRuntime } from "../../support/needs.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask } from "../../support/servers/node_group.ts";
import { mayflyCommand, ROOT } from "../../support/servers/serve_task.ts";
import { runMayfly, startServer } from "../../support/servers/server.ts";
import { ShellProcess } from "../../support/servers/shell_process.ts";

const NODE = needsAll(needsNodeRuntime(), needsLinux("epoll"));
const SERVE = ["serve", "--port", "0", "--http-port", "off", "--workers", "1"];

function moduleOf(source: string): string {
  return `data:text/javascript,${encodeURIComponent(source)}`;
}

/** Runs the bundle as the launchers do for a Node that lacks `node:ffi`. */
function withoutFfi(...args: string[]): ShellProcess {
  const [program, ...flags] = mayflyCommand(undefined, { runtime: "node" })
    .filter((word) => !/^--(?:permission|allow-)/.test(word));
  const words = [program, "--no-experimental-ffi", ...flags, ...SERVE, ...args];
  return new ShellProcess(`exec '${words.join("' '")}'`);
}

function runTask(env: Record<string, string>): [number | null, string] {
  const { status, stderr } = spawnSync(Deno.execPath(), ["task", "--quiet", ...SERVE], {
    cwd: ROOT,
    env: { ...Deno.env.toObject(), ...env },
    encoding: "utf8",
  });
  return [status, stderr];
}

Deno.test("the log and INFO name the runtime", NODE, async () => {
  for (const [runtime, name] of [["deno", "Deno 2"], ["node", "Node.js \\d+"]] as const) {
    const env = { MAYFLY_IO: "auto", MAYFLY_PUBLIC_RUNTIME: "no" };
    await using server = await startServer({ runtime, env });
    const info = String(await ask(server, "INFO", "server"));
    assert.match(info, new RegExp(`^runtime:${name}\\.\\d+\\.\\d+\\r$`, "m"));
    assert.match(info, /^multiplexing_api:(?:uring|epoll)\r$/m);
    assert.match(server.output().stderr, new RegExp(`mayfly \\S+ \\(${name}\\.`));
  }
});

Deno.test("MAYFLY_RUNTIME=node makes the task serve on Node.js", NODE, async () => {
  // A build may take longer than the wait for the ready line.
  checkoutEntry(ROOT);
  await using server = new ShellProcess(`exec "$DENO" task ${SERVE.join(" ")} --persistence off`, {
    MAYFLY_RUNTIME: "node",
  });
  await server.untilPrinted(/ready: /);
  assert.match(server.output, /\(Node\.js \d+/);
  assert.doesNotMatch(server.output, /is not a setting|Warning/);
});

Deno.test("the task refuses an old or missing Node.js and an unknown runtime", NODE, () => {
  using folder = new DataDirectory();
  const env = { MAYFLY_RUNTIME: "node", PATH: folder.path };
  const needed = `${NODE_VERSION_MIN} or later is needed`;
  assert.deepEqual(runTask(env), [1, `mayfly: Node.js ${needed}, but is not on PATH\n`]);
  Deno.writeTextFileSync(`${folder.path}/node`, "#!/bin/sh\necho 24.1.0 false false\n", {
    mode: 0o755,
  });
  assert.deepEqual(runTask(env), [
    1,
    `mayfly: Node.js 24.1.0 is too old, ${needed}. ${OLD_NODE_REMEDY}\n`,
  ]);
  assert.deepEqual(runTask({ MAYFLY_RUNTIME: "bun" }), [
    1,
    'mayfly: MAYFLY_RUNTIME must be deno or node, not "bun"\n',
  ]);
  const later = { ...env, PATH: `${folder.path}:${dirname(findNode().path)}`, MAYFLY_FSYNC: "x" };
  assert.match(runTask(later)[1], /^mayfly: .*FSYNC/m);
});

Deno.test("the adapter itself refuses the last unpatched Node.js in one line", NODE, () => {
  const [program, ...args] = mayflyCommand(undefined, { runtime: "node" });
  const old = moduleOf('Object.defineProperty(process.versions, "node", { value: "26.15.0" })');
  const { status, stderr } = spawnSync(program, [`--import=${old}`, ...args, "--version"]);
  const line =
    `mayfly: Node.js 26.15.0 is too old, 26.15.1 or later is needed. ${OLD_NODE_REMEDY}\n`;
  assert.match(line, /`npx --yes deno@\S+ task serve` or `uvx deno@\S+ task serve`/);
  assert.deepEqual([status, `${stderr}`], [1, line]);
});

Deno.test("the server may start no program, and SIGUSR1 opens no debugger", NODE, async () => {
  const probe = moduleOf(`import { execSync } from "node:child_process";
    try { execSync("true"); } catch (error) { console.error(error.code); }`);
  const { stderr } = await runMayfly(["--version"], { runtime: "node", preloads: [probe] });
  assert.equal(stderr, "ERR_ACCESS_DENIED\n");
  await using server = await startServer({ runtime: "node" });
  Deno.kill(server.pid, "SIGUSR1");
  await server.stop();
  assert.doesNotMatch(server.output().stderr, /Debugger/);
});

Deno.test("the pipes of the standard streams stay blocking", NODE, async () => {
  await using server = await startServer({ runtime: "node" });
  for (const fd of [1, 2]) {
    const flags = /^flags:\s*(\d+)/m.exec(
      Deno.readTextFileSync(`/proc/${server.pid}/fdinfo/${fd}`),
    );
    assert.equal(parseInt(flags![1], 8) & O_NONBLOCK, 0);
  }
});

Deno.test("the probe of the address space causes no garbage collection", NODE, async () => {
  const [program, ...flags] = mayflyCommand(undefined, { runtime: "node" });
  const words = [program, "--trace-gc", ...flags, ...SERVE, "--maxmemory", "8gb"];
  await using server = new ShellProcess(`exec '${words.join("' '")}' --persistence off 2>&1`);
  await server.untilPrinted(/ready: /);
  // The store is reserved after the log's first line.
  const [probing] = server.output.split("(Node.js");
  assert.match(probing, /Scavenge/);
  assert.doesNotMatch(probing, /external memory pressure/);
});

Deno.test("without node:ffi, the server uses Node's sockets and says so", NODE, async () => {
  await using server = withoutFfi("--persistence", "off");
  await server.untilPrinted(/ready: .*\n/);
  const port = Number(/ready: 127\.0\.0\.1:(\d+)/.exec(server.output)![1]);
  assert.equal(await ask({ port }, "SET", "key", "value"), "+OK");
  assert.match(server.output, /I\/O back end: runtime.*node:ffi is not available/);
});

Deno.test("without node:ffi, a data directory and a disk cache are refused", NODE, async () => {
  using data = new DataDirectory();
  const diskCache = ["--persistence", "off", "--disk-cache", "64mb", "--disk-cache-dir", data.path];
  for (const flags of [data.flags("always"), diskCache]) {
    await using server = withoutFfi(...flags);
    await server.untilPrinted(/cannot be locked: node:ffi is not available|ready: /);
    assert.doesNotMatch(server.output, /ready: /);
    assert.equal(await server.exit, 1);
  }
});

Deno.test("an uncaught error in a thread ends the server with 70", NODE, async () => {
  using folder = new DataDirectory();
  const path = `${folder.path}/failure`;
  const preload = new URL("../../support/faults/failing_thread.ts", import.meta.url);
  preload.searchParams.set("path", path);
  for (const failure of ["exception", "rejection", "report"]) {
    Deno.writeTextFileSync(path, "");
    await using server = await startServer({
      runtime: "node",
      workers: 1,
      preloads: [preload.href],
    });
    Deno.writeTextFileSync(path, failure);
    assert.equal(await server.exit(60_000), 70, failure);
    assert.match(server.output().stderr, /ERROR .*worker-0.*fault 4714/, failure);
  }
});

Deno.test(
  "a server on Node.js refuses to trace, and starts with OTEL_DENO=false",
  NODE,
  async () => {
    const env = { OTEL_DENO: "TRUE" };
    const { code, stderr } = await runMayfly([...SERVE, "--persistence", "off"], {
      runtime: "node",
      env,
    });
    assert.equal(code, 1);
    assert.match(
      stderr,
      /^mayfly: OTEL_DENO=true .* Node\.js .* on Deno, or set OTEL_DENO=false\n$/,
    );
    await using _server = await startServer({
      workers: 1,
      runtime: "node",
      env: { OTEL_DENO: "false" },
    });
  },
);

Deno.test("without SO_REUSEPORT, one worker on Node.js serves all connections", NODE, async () => {
  const env = { MAYFLY_TEST_PLATFORM: "darwin-aarch64", MAYFLY_IO: "auto" };
  await using server = await startServer({ runtime: "node", workers: 2, env });
  assert.match(server.output().stderr, /one worker serves all connections/);
});

Deno.test("the adapter's files and sockets behave as Deno's do", NODE, () => {
  const name = `mayfly-test-${crypto.randomUUID()}`;
  using _taken = Deno.listen({ transport: "unix", path: `\0${name}` });
  const resultsOn = (program: string, ...args: string[]): Record<string, { kind?: string }> => {
    using folder = new DataDirectory();
    const script = `${ROOT}tests/support/simulation/runtime_calls.ts`;
    return JSON.parse(`${execFileSync(program, [...args, script, folder.path, name])}`);
  };
  const [node, ...flags] = mayflyCommand(undefined, { runtime: "node" }).slice(0, -1);
  const expected = resultsOn(Deno.execPath(), "run", "-A", "--unstable-net");
  assert.equal(expected["abstract socket"].kind, "AddrInUse");
  assert.deepEqual(resultsOn(node, ...flags), expected);
});

Deno.test(
  "a chain of datagrams, as between time slices, lets other sockets be served",
  NODE,
  () => {
    const script = `
    const open = () => Deno.listenDatagram({ transport: "udp", hostname: "127.0.0.1", port: 0 });
    const roundTrip = (socket) =>
      Promise.all([socket.receive(), socket.send(new Uint8Array(1), socket.addr)]);
    const [busy, other] = [open(), open()];
    await roundTrip(busy);
    let isServed = false;
    let count = 0;
    roundTrip(other).then(() => isServed = true);
    for (; !isServed; count++) await roundTrip(busy);
    console.log(count);
    process.exit();`;
    const [node, ...flags] = mayflyCommand(undefined, { runtime: "node" }).slice(0, -1);
    const count = Number(execFileSync(node, [...flags, "--input-type=module", "--eval", script]));
    // One poll reports both sockets, in either order.
    assert.ok(count <= 2, `${count} round trips came first`);
  },
);
