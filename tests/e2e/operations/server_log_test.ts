// The server log: its JSON form, and a server whose log nobody reads.
import assert from "node:assert/strict";
import { needsUnix } from "../../support/needs.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { runMayfly, startServer } from "../../support/servers/server.ts";

const linesOf = (text: string) => text.trimEnd().split("\n").map((line) => JSON.parse(line));

Deno.test("every line of a JSON log is JSON, including the runtime's output", async () => {
  await using server = await startServer({ workers: 1, flags: ["--log-format", "json"] });
  for (const command of [["GET", "a"], ["BLPOP", "a", "0.01"], ["GET", "a"]]) {
    const url = `http://127.0.0.1:${server.httpPort}/v1/command`;
    const headers = { "content-type": "application/json" };
    await (await fetch(url, { method: "POST", headers, body: JSON.stringify(command) })).text();
  }
  assert.equal(await server.stop(), 0);
  assert.equal(linesOf(server.output().stderr).at(-1).message, "stopped");
});

Deno.test("a failed start is logged as JSON too", async () => {
  for (const flags of [["--maxmemory", "lots"], ["--requirepass-file", "no-such-file"]]) {
    const { code, stderr } = await runMayfly(["serve", "--log-format", "json", ...flags]);
    assert.notEqual(code, 0);
    assert.deepEqual(linesOf(stderr).map(({ level }) => level), ["ERROR"]);
  }
});

Deno.test("SAVE and shutdown work while nobody reads the log", needsUnix("SIGTERM"), async () => {
  const folder = await Deno.makeTempDir({ prefix: "mayfly-log-" });
  try {
    const flags = ["--persistence", "on", "--data-dir", folder];
    await using server = await startServer({ workers: 1, flags, isLogUnread: true });
    using client = await connect(server.port);
    const script = "for i = 1, 100 do redis.log(redis.LOG_WARNING, string.rep('x', 1500)) end";
    for (let i = 0; i < 20; i++) await client.command("EVAL", script, "0");
    await client.command("SET", "key", "value");
    assert.equal(plain(await client.command("SAVE")), "+OK");
    assert.equal(await server.stop(), 0);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});
