// suite: long
// The manual's examples, run verbatim against servers on other ports.
import assert from "node:assert/strict";
import { type Example, examples, PAGES, readPage } from "../../support/manual.ts";
import { needs } from "../../support/needs.ts";
import { connect } from "../../support/clients/resp_client.ts";
import { runMayfly, type RunningServer, startServer } from "../../support/servers/server.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";

/** INFO's estimates are of the second before. */
const RIGHT_WITHIN_MS = 10_000;
const RETRY_MS = 100;

const blocks = PAGES.flatMap(examples);

/** Runs a line in a shell, with the server's ports for the default ones. */
async function shell(line: string, server: RunningServer): Promise<string> {
  const here = line.replace(":7171", `:${server.httpPort}`)
    .replace(/\b6379\b/, String(server.port))
    .replace(/^redis-cli/, `redis-cli -p ${server.port}`);
  const { stdout, stderr } = await new Deno.Command("sh", { args: ["-c", here] }).output();
  const decoder = new TextDecoder();
  assert.equal(decoder.decode(stderr), "", line);
  // curl ends no line of its own behind a body.
  return decoder.decode(stdout).replaceAll("\r", "").replace(/([^\n])$/, "$1\n");
}

Deno.test({
  name: "the manual's curl and nc examples have the documented output",
  ...needs("curl", "nc", "sh"),
  fn: async () => {
    using clock = new ServerClock();
    // tutorial_test.ts runs the requests to the model proxy.
    const found = blocks.flat().filter(({ command }) => /^curl (?!.*:7272)|\| nc /.test(command));
    assert.ok(found.length >= 12, `only ${found.length} examples were found`);
    await using server = await startServer({ clock, workers: 2 });
    for (const { command, output } of found) {
      assert.equal(await shell(command, server), output, command);
    }
  },
});

Deno.test({
  name: "the manual's redis-cli sessions have the documented output",
  ...needs("redis-cli"),
  fn: async () => {
    using clock = new ServerClock();
    const sessions = blocks.map((block) =>
      // The shell's line above a session.
      block.filter(({ command }) => command !== "redis-cli")
    ).filter((block) => /^[A-Z]+ /.test(block[0]?.command ?? ""));
    assert.ok(sessions.length >= 3, `only ${sessions.length} sessions were found`);
    await using server = await startServer({ clock, workers: 2 });
    using client = await connect(server.port);
    for (const session of sessions) {
      await client.command("FLUSHALL");
      assert.equal(await typed(session, server), session.map(({ output }) => output).join(""));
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
  return new TextDecoder().decode((await child.output()).stdout);
}

Deno.test({
  name: "the manual's redis-cli shell commands have the documented output",
  ...needs("redis-cli", "sh"),
  fn: async () => {
    const serve = "deno task serve";
    const asking = blocks.filter((block) => /^redis-cli ./.test(block.at(-1)!.command));
    assert.ok(asking.length >= 3, `only ${asking.length} blocks were found`);
    for (const block of asking) {
      const start = block.find(({ command }) => command.startsWith(serve));
      const flags = [...(start?.command.slice(serve.length) ?? "").matchAll(/'([^']*)'|([^\s']+)/g)]
        .map(([, quoted, bare]) => quoted ?? bare);
      await using server = await startServer({ workers: 2, flags });
      using client = await connect(server.port);
      await client.pipeline([["MSET", "bert:a", "1", "bert:b", "2", "gpt:a", "3"], [
        "GET",
        "bert:a",
      ]]);
      for (const { command, output } of block.filter((line) => line !== start)) {
        const expected = withoutNumbers(output),
          line = command.replace("redis-cli", "redis-cli --no-raw");
        const until = Date.now() + RIGHT_WITHIN_MS;
        let shown = "";
        do {
          if (shown !== "") await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
          shown = withoutNumbers(await shell(line, server));
        } while (shown !== expected && Date.now() < until);
        assert.equal(shown, expected, command);
      }
    }
  },
});

/** Those of INFO depend on what else the server does. */
function withoutNumbers(text: string): string {
  return text.replace(/(?<=[:=])\d+/g, "0");
}

Deno.test("the manual's lines of `mayfly wal dump` load, verify and dump as it says", async () => {
  const page = readPage("docs/file-formats.md");
  const [, lines] = /^```\n(\{"sequence":[^]*?)^```$/m.exec(page)!;
  const [verify] = examples("docs/file-formats.md").flat();
  const folder = await Deno.makeTempDir(), directory = `${folder}/data`;
  await Deno.writeTextFile(`${folder}/lines`, lines);
  const loaded = await runMayfly(["wal", "load", `${folder}/lines`, directory]);
  assert.equal(loaded.code, 0, loaded.stderr);
  assert.equal(verify.command, "mayfly wal verify data");
  assert.equal((await runMayfly(["wal", "verify", directory])).stdout, verify.output);
  assert.equal((await runMayfly(["wal", "dump", directory])).stdout, lines);
  await Deno.remove(folder, { recursive: true });
});
