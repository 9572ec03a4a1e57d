// suite: long
// Code that could not be loaded for lack of file descriptors is loaded once they are free.
import assert from "node:assert/strict";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { needs, needsAll, needsLinux } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";

const NEEDS = needsAll(needsLinux("prlimit"), needs("prlimit"));
const SHORTAGE = /cannot load .*: too few file descriptors are free/;
/** Below the descriptors that a server has open, so that it can open no more. */
const FILES_NONE = 3;
const FILES_ENOUGH = 1024;

function limitFiles({ pid }: RunningServer, count: number): void {
  const args = ["--pid", `${pid}`, `--nofile=${count}:`];
  assert.ok(new Deno.Command("prlimit", { args }).outputSync().success);
}

/** Runs a command without free descriptors, and then with them. Returns the second reply. */
async function failAndRetry(server: RunningServer, ...command: string[]): Promise<unknown> {
  using first = await connect(server.port);
  await first.command("PING");
  limitFiles(server, FILES_NONE);
  const refusal = plain(await first.command(...command));
  limitFiles(server, FILES_ENOUGH);
  assert.match(String(refusal), SHORTAGE);
  using second = await connect(server.port);
  return plain(await second.command(...command));
}

Deno.test("a command whose code could not be loaded works later", NEEDS, async () => {
  await using server = await startServer({ workers: 1 });
  assert.equal(await failAndRetry(server, "JSON.SET", "j", "$", "{}"), "+OK");
  assert.equal(await failAndRetry(server, "EVAL", "return 'a'", "0"), "a");
  assert.deepEqual(await failAndRetry(server, "FT._LIST"), []);
  const create = "FT.CREATE i LANGUAGE german SCHEMA t TEXT".split(" ");
  assert.equal(await failAndRetry(server, ...create), "+OK");
});

Deno.test(
  "the first script loads nothing after a preload, which leaves no trace",
  NEEDS,
  async () => {
    const flags = ["--preload-lua", "yes", "--log-level", "debug"];
    await using server = await startServer({ workers: 1, flags });
    await server.untilLogged(/Lua is preloaded/);
    using client = await connect(server.port);
    const info = String(plain(await client.command("INFO", "everything")));
    assert.match(info, /number_of_cached_scripts:0/);
    assert.doesNotMatch(info, /cmdstat_(eval|set)/);
    limitFiles(server, FILES_NONE);
    const reply = plain(await client.command("EVAL", "return 'a'", "0"));
    limitFiles(server, FILES_ENOUGH);
    assert.equal(reply, "a");
  },
);

Deno.test("an HTTP route whose code could not be loaded works later", NEEDS, async () => {
  await using server = await startServer({ workers: 1 });
  const url = `http://127.0.0.1:${server.httpPort}`;
  for (const path of ["/healthz", "/openapi.json"]) {
    const openFiles = [...Deno.readDirSync(`/proc/${server.pid}/fd`)].length;
    limitFiles(server, openFiles + 4);
    const refusal = await fetch(url + path);
    assert.equal(refusal.status, 503);
    assert.match(await refusal.text(), SHORTAGE);
    limitFiles(server, FILES_ENOUGH);
    const response = await fetch(url + path);
    await response.text();
    assert.equal(response.status, 200);
  }
});

Deno.test("index maintenance survives a lack of descriptors", NEEDS, async () => {
  await using server = await startServer({ workers: 1 });
  using client = await connect(server.port);
  await client.command("FT._LIST");
  limitFiles(server, FILES_NONE);
  await client.command(..."FT.CREATE i SCHEMA t TEXT".split(" "));
  // Maintenance starts within a second.
  const uptime = async () =>
    Number(
      /uptime_in_seconds:(\d+)/.exec(String(plain(await client.command("INFO", "server"))))![1],
    );
  const before = await uptime();
  await until("it has been tried", uptime, (now) => now > before + 2);
  limitFiles(server, FILES_ENOUGH);
});
