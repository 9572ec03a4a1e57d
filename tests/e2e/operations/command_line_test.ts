// The command line of real processes: output, errors, exit codes, and what other users can see.

import assert from "node:assert/strict";
import { platform } from "../../../src/runtime/platform.ts";
import { FLAG_NAMES, flagTerm } from "../../../src/config/flags.ts";
import { needsLinux, needsUnix } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import {
  freePort,
  runMayfly,
  type RunningServer,
  startServer,
} from "../../support/servers/server.ts";
import { connect } from "../../support/clients/resp_client.ts";
import { mayflyCommand, ROOT } from "../../support/servers/serve_task.ts";
import { untilReply } from "../../support/servers/node_group.ts";

const READY =
  /^ready: .*1 worker, maxmemory [\d.]+ [MGT]iB, dashboard http:\/\/127\.0\.0\.1:\d+\/$/;
const PASSWORD = "open-sesame-4711";

/** Asserts one line on standard error, none on standard output, and nothing like a stack trace. */
function assertOneLine(output: { stdout: string; stderr: string }): void {
  assert.equal(output.stdout, "");
  assert.match(output.stderr, /^mayfly: [^\n]+\n$/);
  assert.doesNotMatch(output.stderr, /\.ts:\d|\n\s+at |Uncaught/);
}

function listenAnywhere(): { port: number; close(): void } {
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  return { port: (listener.addr as Deno.NetAddr).port, close: () => listener.close() };
}

Deno.test("mayfly --help prints every flag on standard output and exits with 0", async () => {
  const { code, stdout, stderr } = await runMayfly(["--help"]);
  assert.equal(code, 0);
  assert.equal(stderr, "");
  for (const name of FLAG_NAMES) assert.ok(stdout.includes(flagTerm(name)), name);
});

Deno.test("mayfly --version prints the version and exits with 0", async () => {
  const { code, stdout } = await runMayfly(["--version"]);
  assert.equal(code, 0);
  assert.match(stdout, /^mayfly \d+\.\d+\.\d+(?:-dev)?\n$/);
});

const WRONG: readonly [args: readonly string[], line: RegExp][] = [
  [["--prot", "1"], /unknown option '--prot' .*--port/],
  [["serve", "--port"], /--port needs a value: an integer from 0 to 65535/],
  [["destroy"], /"destroy" is neither a command/],
  [["--port", "x"], /--port must be an integer from 0 to 65535, or off: received "x"/],
  [["--maxmemory", "1025gb"], /--maxmemory must be a size from 100kb to 1024gb/],
  [["--host", ""], /--host must be one to 16 addresses/],
  [["--log-level", "loud"], /--log-level must be one of debug, info, warning, error/],
  [["--log-level", "\x1b[31m\n\tat x.ts"], /--log-level contains U\+001B/],
  [["--persistence", "maybe"], /--persistence must be on or off/],
  [["--fsync", "sometimes"], /--fsync must be one of always, interval, never/],
  [["--requirepass", PASSWORD], /--requirepass .*MAYFLY_REQUIREPASS or --requirepass-file/],
];

for (const [args, line] of WRONG) {
  Deno.test(`mayfly exits with 2 and one line on ${JSON.stringify(args)}`, async () => {
    const { code, stdout, stderr } = await runMayfly(args);
    assert.equal(code, 2, stderr);
    assert.match(stderr, /^mayfly: [^\n]+\n$/);
    assert.equal(stdout, "");
    assert.match(stderr, line);
    assert.ok(!stderr.includes("\x1b") && !stderr.includes(PASSWORD));
  });
}

Deno.test("mayfly names an invalid variable and exits with 2", async () => {
  const output = await runMayfly([], { env: { MAYFLY_MAX_KEY_BYTES: "65536" } });
  assert.equal(output.code, 2);
  assertOneLine(output);
  assert.match(output.stderr, /MAYFLY_MAX_KEY_BYTES must be an integer from 1 to 32768/);
});

Deno.test("mayfly exits with 1 and names the address if its port is in use", async () => {
  const taken = listenAnywhere();
  try {
    const output = await runMayfly(["--port", String(taken.port)]);
    assert.equal(output.code, 1);
    assertOneLine(output);
    assert.match(
      output.stderr,
      new RegExp(`cannot listen on 127\\.0\\.0\\.1:${taken.port}: address in use`),
    );
  } finally {
    taken.close();
  }
});

Deno.test("mayfly exits with 1 on a host that the machine does not have", async () => {
  // An address of the range for documentation, which no machine has.
  const output = await runMayfly(["--port", "0", "--host", "127.0.0.1,192.0.2.1"]);
  assert.equal(output.code, 1);
  assertOneLine(output);
  assert.match(output.stderr, /cannot listen on 192\.0\.2\.1:\d+: .*address not available/);
});

Deno.test("mayfly exits with 1 if the password file is missing or empty", async () => {
  const path = await Deno.makeTempFile();
  try {
    const empty = await runMayfly(["--port", "0", "--requirepass-file", path]);
    assert.equal(empty.code, 1);
    assertOneLine(empty);
    assert.match(empty.stderr, /must contain one line/);
  } finally {
    await Deno.remove(path);
  }
  const missing = await runMayfly(["--port", "0", "--requirepass-file", path]);
  assert.equal(missing.code, 1);
  assertOneLine(missing);
  assert.match(missing.stderr, /cannot read --requirepass-file .*no such file/);
});

Deno.test("mayfly refuses to share the port of a running mayfly and leaves it alone", async () => {
  await using server = await startServer({ workers: 1 });
  const output = await runMayfly(["--port", String(server.port)]);
  assert.equal(output.code, 1);
  assertOneLine(output);
  assert.match(output.stderr, new RegExp(`:${server.port}: address in use`));
  const connection = await Deno.connect({ hostname: "127.0.0.1", port: server.port });
  connection.close();
});

Deno.test("of several servers that start together, one gets the port and the others exit with 1", async () => {
  const port = freePort();
  const flags = ["--port", String(port), "--http-port", "off", "--persistence", "off"];
  let refused = 0;
  const servers = Array.from({ length: 3 }, async () => {
    const output = await runMayfly(flags, { timeoutMs: 60_000 });
    if (output.code !== 0 && ++refused === 2) {
      // The one that is left serves, and is asked to end.
      await untilReply({ port }, /PONG/, "PING");
      using client = await connect(port);
      await client.send("SHUTDOWN\r\n");
    }
    return output;
  });
  const outputs = await Promise.all(servers), codes = outputs.map(({ code }) => code).sort();
  assert.deepEqual(codes, [0, 1, 1], JSON.stringify(outputs));
  // Only Linux locks a port from the probe on. Elsewhere, a worker may get EADDRINUSE instead.
  const fromWorker = platform.hasReusePort ? "" : `|port ${port}: .*os error (48|98|10048)`;
  for (const { stderr } of outputs.filter(({ code }) => code === 1)) {
    assert.match(stderr, new RegExp(`:${port}: address in use${fromWorker}`));
  }
});

async function assertHidesPassword(server: RunningServer): Promise<void> {
  const commandLine = await Deno.readTextFile(`/proc/${server.pid}/cmdline`);
  assert.match(commandLine, /main\.[jt]s/);
  assert.ok(!commandLine.includes(PASSWORD));
  const connection = await Deno.connect({ hostname: "127.0.0.1", port: server.port });
  try {
    const ask = async (line: string) => {
      await connection.write(new TextEncoder().encode(`${line}\r\n`));
      const bytes = new Uint8Array(512);
      const count = await connection.read(bytes);
      return new TextDecoder().decode(bytes.subarray(0, count ?? 0));
    };
    assert.match(await ask("GET a"), /^-NOAUTH /);
    assert.equal(await ask(`AUTH ${PASSWORD}`), "+OK\r\n");
    assert.ok(!(await ask("CONFIG GET requirepass")).includes(PASSWORD));
  } finally {
    connection.close();
  }
  assert.ok(!server.output().stderr.includes(PASSWORD));
}

Deno.test({
  name: "mayfly takes its password from the environment and never reveals it",
  ...needsLinux("/proc"),
  fn: async () => {
    await using server = await startServer({ workers: 1, env: { MAYFLY_REQUIREPASS: PASSWORD } });
    await assertHidesPassword(server);
  },
});

Deno.test({
  name: "mayfly takes its password from a file and never reveals it",
  ...needsLinux("/proc"),
  fn: async () => {
    const path = await Deno.makeTempFile();
    try {
      await Deno.writeTextFile(path, `${PASSWORD}\n`);
      await using server = await startServer({ workers: 1, flags: ["--requirepass-file", path] });
      await assertHidesPassword(server);
    } finally {
      await Deno.remove(path);
    }
  },
});

for (const signal of ["SIGTERM", "SIGINT"] as const) {
  Deno.test(
    `mayfly logs the port that it chose for 0, and exits with 0 on ${signal}`,
    needsUnix("signals"),
    async () => {
      const folder = await Deno.makeTempDir();
      const [program, ...leading] = mayflyCommand();
      const child = new Deno.Command(program, {
        args: [
          ...leading,
          ...["--port", "0", "--http-port", "0", "--workers", "1", "--log-format", "json"],
        ],
        env: { MAYFLY_DATA_DIR: `${folder}/data` },
        stdout: "null",
        stderr: "piped",
      }).spawn();
      let stderr = "";
      const reading = (async () => {
        for await (const text of child.stderr.pipeThrough(new TextDecoderStream())) stderr += text;
      })();
      try {
        await until("the ready line", () => /"ready: .*\n/.test(stderr));
        const port = Number(/"ready: 127\.0\.0\.1:(\d+),/.exec(stderr)?.[1]);
        const connection = await Deno.connect({ hostname: "127.0.0.1", port });
        child.kill(signal);
        assert.equal((await child.status).code, 0);
        connection.close();
        await reading;
        const lines = stderr.trimEnd().split("\n").map((line) =>
          JSON.parse(line).message as string
        );
        assert.match(lines.splice(0, 3).join(), /^mayfly .*,data directory .*,eviction policy /);
        // The workers start while the data loads, so their lines may come first.
        const loadedAt = lines.findIndex((line) => line.startsWith("loaded: 0 keys in "));
        assert.ok(loadedAt >= 0 && loadedAt < lines.findIndex((line) => READY.test(line)), stderr);
        assert.equal(lines.at(-1), "stopped");
        assert.deepEqual(
          Array.from(Deno.readDirSync(`${folder}/data`), (each) => each.name).sort(),
          ["LOCK", "wal-0000000000000001.log"],
        );
      } finally {
        try {
          child.kill("SIGKILL");
        } catch {
          // It has ended, as it should.
        }
        await Deno.remove(folder, { recursive: true });
      }
    },
  );
}

Deno.test(
  "mayfly does not print a password that is not valid text",
  needsUnix("a POSIX shell"),
  async () => {
    // Deno itself can give a process only variables that are text.
    const run = `MAYFLY_REQUIREPASS=$(printf 'hunter\\377') exec "$0" "$@"`;
    const command = mayflyCommand();
    for (const [tool, code] of [["serve", 2], ["ping", 1]] as const) {
      const output = await new Deno.Command("sh", {
        args: ["-c", run, ...command, tool],
        cwd: ROOT,
        env: { NO_COLOR: "1" },
      }).output();
      const stderr = new TextDecoder().decode(output.stderr);
      assert.deepEqual([output.code, stderr.includes("hunter")], [code, false], stderr);
      assert.match(stderr, /^mayfly: MAYFLY_REQUIREPASS is not UTF-8 text[^\n]+\n$/);
    }
  },
);
