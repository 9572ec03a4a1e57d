// The server launcher of the end-to-end tests, with a fake server.

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { runMayfly, startServer } from "../../support/servers/server.ts";
import { runtimeFlags } from "../../../tools/build/runtime_flags.ts";
import { findProgram, missingPrograms, needs, needsUnix } from "../../support/needs.ts";

const mainPath = fileURLToPath(
  new URL("../../support/servers/answering_server.ts", import.meta.url),
);

Deno.test(
  "startServer() returns a server that has replied, and stop() returns its exit code",
  needsUnix("signals"),
  async () => {
    const server = await startServer({ mainPath, workers: 3, flags: ["--load", "--extra", "a b"] });
    const args = JSON.parse(server.output().stdout.trim());
    const port = String(server.port);
    assert.deepEqual(args.slice(0, 3), ["serve", "--port", port]);
    const httpPort = String(server.httpPort);
    assert.deepEqual(args.slice(3, 7), ["--persistence", "off", "--http-port", httpPort]);
    assert.deepEqual(args.slice(7), ["--workers", "3", "--load", "--extra", "a b"]);
    assert.equal(server.output().stderr.trim(), `ready: pid ${server.pid}`, "no wrapper process");
    assert.equal(await server.stop(), 0);
    assert.equal(await server.stop(), 0, "stop() again gives the same code");
  },
);

Deno.test("startServer() reports why a server exited at startup", async () => {
  await assert.rejects(startServer({ mainPath, flags: ["--refuse"] }), (error: Error) => {
    assert.match(error.message, /exit code 2/);
    assert.match(error.message, /no such flag: --refuse/);
    return true;
  });
});

Deno.test("startServer() accepts an error reply as a sign of readiness", async () => {
  const env = { MAYFLY_ANSWER: "-NOAUTH Authentication required." };
  await using server = await startServer({ mainPath, env });
  assert.ok(server.pid > 0);
});

Deno.test(
  "RunningServer throws on disposal if the server has exited unexpectedly",
  needsUnix("signals"),
  async () => {
    const env = { MAYFLY_EXIT_CODE: "70" };
    const server = await startServer({ mainPath, env });
    await assert.rejects(server[Symbol.asyncDispose](), /exit code 70/);
    const killed = await startServer({ mainPath });
    await killed.kill();
    await killed[Symbol.asyncDispose]();
  },
);

Deno.test("runMayfly() returns the exit code and output, and kills a process that runs too long", async () => {
  const ended = await runMayfly(["--refuse"], { mainPath });
  assert.equal(ended.code, 2);
  assert.equal(ended.stdout, '["--refuse"]\n');
  assert.equal(ended.stderr, "no such flag: --refuse\n");
  await assert.rejects(runMayfly(["--port", "0"], { mainPath, timeoutMs: 500 }), /within 500 ms/);
});

Deno.test("runtimeFlags() grants neither subprocesses nor all permissions", () => {
  const flags = runtimeFlags().filter((flag) => flag.startsWith("--allow-"));
  const names = flags.map((flag) => flag.split("=")[0]);
  assert.deepEqual(names, [
    "--allow-net",
    "--allow-env",
    "--allow-read",
    "--allow-write",
    "--allow-sys",
    "--allow-ffi",
  ]);
  // Data directory, password and settings may lie anywhere.
  for (const flag of flags.slice(1).filter((one) => !/^--allow-(?:read|write)$/.test(one))) {
    assert.match(flag, /=./, `${flag} grants more than is needed`);
  }
});

Deno.test(
  "findProgram() finds executables only, and missingPrograms() names the others",
  needsUnix("file modes"),
  () => {
    const folder = Deno.makeTempDirSync();
    try {
      Deno.writeTextFileSync(`${folder}/tool`, "", { mode: 0o755 });
      Deno.writeTextFileSync(`${folder}/text`, "", { mode: 0o644 });
      assert.equal(findProgram("tool", `/nowhere::${folder}`), `${folder}/tool`);
      assert.equal(findProgram("text", folder), null);
      assert.equal(findProgram("other", folder), null);
    } finally {
      Deno.removeSync(folder, { recursive: true });
    }
    const either = "no-such-program-a|no-such-program-b";
    assert.deepEqual(missingPrograms(["sh", "no-such-program-a|sh", either]), [either]);
    assert.deepEqual(needs("sh", "no-such-program-a|sh"), { ignore: false, reason: "" });
  },
);
