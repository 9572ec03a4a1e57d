// suite: long
// The manual's examples, run verbatim against servers on other ports.
import assert from "node:assert/strict";
import { type Example, examples, PAGES, readPage } from "../../support/manual.ts";
import { needs } from "../../support/needs.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import {
  freePort,
  runMayfly,
  type RunningServer,
  startServer,
} from "../../support/servers/server.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ShellProcess } from "../../support/servers/shell_process.ts";
import { until } from "../../support/polling.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";

const SERVE = /^(?:(\w+)=(\S+) )?deno task serve(.*)/;

// The proxy's guide needs model servers, and has its own test.
const blocks = PAGES.filter((page) => page !== "docs/proxy.md").flatMap(examples);

/** Whether the block runs redis-cli from a shell. Such a block gets its own server. */
function isWalkthrough(block: readonly Example[]): boolean {
  return block.some(({ command }) => /\bredis-cli ./.test(command));
}

/** Whether the block serves the text protocol on the port that HTTP has by default. */
function movesTextPort(block: readonly Example[]): boolean {
  return block[0].command.includes("serve --port 7171");
}

/** Starts a line in a shell in `folder`, with the server's ports for the default ones. */
function startShell(line: string, server: RunningServer, folder: string): ShellProcess {
  const here = line.replace(":7171", `:${server.httpPort}`)
    .replace(/\b6379\b/, String(server.port))
    .replaceAll("redis-cli", `redis-cli --no-raw -p ${server.port}`);
  return new ShellProcess(`cd "$FOLDER" || exit\n${here}`, { FOLDER: folder });
}

/** Runs a line to its end, and returns its output. */
async function shell(line: string, server: RunningServer, folder: string): Promise<string> {
  const process = startShell(line, server, folder);
  await process.exit;
  return process.output;
}

/** Returns a pattern for documented output, in which `...` omits a part of a line. */
function patternOf(output: string): RegExp {
  return new RegExp(`^${output.trimEnd().split("...").map(RegExp.escape).join(".*")}\n*$`);
}

Deno.test({
  name: "the manual's curl and nc examples have the documented output",
  ...needs("curl", "nc", "sh"),
  fn: async () => {
    using clock = new ServerClock();
    const found = blocks.filter((block) => !isWalkthrough(block) && !movesTextPort(block)).flat()
      .filter(({ command }) => /^curl |\| nc /.test(command));
    assert.ok(found.length >= 12, `only ${found.length} examples were found`);
    using data = new DataDirectory();
    await using server = await startServer({ clock, workers: 2, flags: data.flags("interval") });
    for (const { command, output } of found) {
      assert.match(await shell(command, server, data.path), patternOf(output));
    }
  },
});

Deno.test({
  name: "the manual's example serves PUT to nc on HTTP's port",
  ...needs("nc", "sh"),
  fn: async () => {
    const [serve, request] = blocks.find(movesTextPort)!;
    const port = freePort();
    const localize = (line: string) => line.replace("7171", String(port));
    const flags = localize(serve.command).split(" ").slice(3);
    // The example's flags must take the port away from HTTP.
    await using server = await startServer({
      port,
      flags: ["--http-port", String(port), ...flags],
    });
    assert.equal(await shell(localize(request.command), server, "."), request.output);
  },
});

Deno.test({
  name: "the manual's redis-cli sessions have the documented output",
  ...needs("redis-cli"),
  fn: async (t) => {
    using clock = new ServerClock();
    const sessions = blocks.map((block) =>
      // The shell's line above a session.
      block.filter(({ command }) => command !== "redis-cli")
    ).filter((block) => /^[A-Z.]+ /.test(block[0]?.command ?? ""));
    assert.ok(sessions.length >= 3, `only ${sessions.length} sessions were found`);
    await using server = await startServer({ clock, workers: 2 });
    using client = await connect(server.port);
    for (const session of sessions) {
      await client.command("FLUSHALL");
      const expected = patternOf(session.map(({ output }) => output).join(""));
      await t.step(session[0].command, async () => {
        assert.match(await typed(session, server), expected);
      });
    }
  },
});

/** What redis-cli shows for a session's commands. */
async function typed(session: readonly Example[], server: RunningServer): Promise<string> {
  const child = new Deno.Command("redis-cli", {
    args: ["--no-raw", "-p", String(server.port)],
    stdin: "piped",
    stdout: "piped",
  }).spawn();
  const writer = child.stdin.getWriter();
  await writer.write(new TextEncoder().encode(session.map((line) => `${line.command}\n`).join("")));
  await writer.close();
  const shown = new TextDecoder().decode((await child.output()).stdout);
  // redis-cli adds the time of a command that took over half a second.
  return shown.replace(/^\(\d+\.\d+s\)\n/gm, "");
}

Deno.test({
  name: "the manual's redis-cli shell commands have the documented output",
  ...needs("redis-cli", "curl", "sh"),
  fn: async (t) => {
    const found = blocks.filter(isWalkthrough);
    assert.ok(found.length >= 15, `only ${found.length} blocks were found`);
    for (const block of found) await t.step(block[0].command, () => walkThrough(block));
  },
});

/** Runs a block on a new server, which has the flags of the block's first line if that starts one. */
async function walkThrough(block: readonly Example[]): Promise<void> {
  const [start, variable, value, words = ""] = SERVE.exec(block[0].command) ?? [];
  const flags = [...words.matchAll(/'([^']*)'|([^\s']+)/g)].map(([, quoted, bare]) =>
    quoted ?? bare
  );
  using clock = new ServerClock();
  using folder = new DataDirectory();
  await using server = await startServer({
    clock,
    workers: 2,
    flags: ["--persistence", "on", "--data-dir", `${folder.path}/data`, ...flags],
    env: variable === undefined ? {} : { [variable]: value },
  });
  await using terminals = new AsyncDisposableStack();
  const listeners = new Map<ShellProcess, RegExp>();
  for (const { command, output } of block.slice(start === undefined ? 0 : 1)) {
    if (command.startsWith("sleep ")) {
      clock.advance(1000 * Number(command.slice("sleep ".length)));
    } else if (command.endsWith("# in one terminal")) {
      const listener = terminals.use(startShell(`exec ${command}`, server, folder.path));
      const confirmation = output.slice(0, output.indexOf("\n"));
      await listener.untilPrinted(new RegExp(RegExp.escape(confirmation)));
      // Some versions of redis-cli print a hint first.
      listeners.set(listener, new RegExp(patternOf(output).source, "m"));
    } else if (command.startsWith("redis-cli INFO")) {
      // Its estimates are renewed once per second.
      await until(command, () => {
        clock.advance(1000);
        return shell(command, server, folder.path);
      }, (shown) => patternOf(withoutNumbers(output)).test(withoutNumbers(shown)));
    } else {
      assert.match(await shell(command, server, folder.path), patternOf(output));
    }
  }
  // A listener may be waiting for a key to expire.
  clock.advance(2000);
  for (const [listener, expected] of listeners) await listener.untilPrinted(expected);
}

Deno.test("the manual's client-side cache prints the values in its comments", async () => {
  const [, program] = /^```js\n([^]*?)^```$/m.exec(readPage("docs/messages.md"))!;
  await using server = await startServer();
  await using process = new ShellProcess('exec "$DENO" eval -q -c tests/deno.json "$PROGRAM"', {
    PROGRAM: program.replace("6379", String(server.port)),
  });
  assert.equal(await process.exit, 0, process.output);
  assert.deepEqual(process.output.trim().split("\n"), program.match(/(?<=\/\/ )v\d/g));
  using client = await connect(server.port);
  assert.match(String(plain(await client.command("INFO", "commandstats"))), /_get:calls=2,/);
});

/** Those of INFO depend on what else the server does. */
function withoutNumbers(text: string): string {
  return text.replace(/(?<=[:=])\d+/g, "0");
}

Deno.test("the manual's lines of `mayfly wal dump` load, verify and dump as it says", async () => {
  const page = readPage("docs/internals/file-formats.md");
  const [, lines] = /^```\n(\{"sequence":[^]*?)^```$/m.exec(page)!;
  const [verify] = examples("docs/internals/file-formats.md").flat();
  const folder = await Deno.makeTempDir(), directory = `${folder}/data`;
  await Deno.writeTextFile(`${folder}/lines`, lines);
  const loaded = await runMayfly(["wal", "load", `${folder}/lines`, directory]);
  assert.equal(loaded.code, 0, loaded.stderr);
  assert.equal(verify.command, "mayfly wal verify data");
  assert.equal((await runMayfly(["wal", "verify", directory])).stdout, verify.output);
  assert.equal((await runMayfly(["wal", "dump", directory])).stdout, lines);
  await Deno.remove(folder, { recursive: true });
});
