// Scripts with slow calls, and with replies that exceed Lua's memory.
import assert from "node:assert/strict";
import { COMMANDS } from "../../../src/commands/table.ts";
import { cpuMs } from "../../support/cpu_time.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { command, ReplayedPath } from "../../support/engine/replayed_path.ts";

/** A path whose worker has run its first script. */
async function scriptPath(): Promise<EnginePath> {
  const path = new EnginePath();
  await path.lateReplies('EVAL "return 1" 0\r\n');
  return path;
}

Deno.test("a script of slow commands stops at the time limit, although it runs few Lua instructions", async () => {
  const path = await scriptPath();
  path.engine.services.settings.scriptMsMax = 50;
  path.replies(`MSET a ${"ab".repeat(1500)} b ${"ba".repeat(1500)}\r\nSETRANGE c 5000000 x\r\n`);
  for (
    const loop of [
      "while true do redis.call('lcs', 'a', 'b', 'len') end",
      "while true do redis.pcall('lcs', 'a', 'b', 'len') end",
      "while true do redis.call('bitpos', 'c', 1) end",
    ]
  ) {
    const began = cpuMs(), reply = path.replies(`EVAL "${loop}" 0\r\n`);
    assert.match(reply, /^-ERR the script ran for more than busy-reply-threshold, 50 ms/, loop);
    assert.ok(cpuMs() - began < 2000, loop);
  }
  assert.equal(path.replies(`EVAL "return redis.call('strlen', 'a')" 0\r\n`), ":3000\r\n");
});

Deno.test("a reply that exceeds Lua's memory is an error, and is not buffered whole", async () => {
  const path = await scriptPath();
  path.replies("SETRANGE k 199999 x\r\n");
  const keys = (count: number) =>
    `"local t = {} for i = 1, ${count} do t[i] = 'k' end return #redis.call('mget', unpack(t))"`;
  assert.match(path.replies(`EVAL ${keys(5000)} 0\r\n`), /^-ERR the reply exceeds the script/);
  assert.equal(path.replies(`EVAL ${keys(50)} 0\r\n`), ":50\r\n");
});

Deno.test("no command makes a script wait, or replies later", async () => {
  const path = await scriptPath(), rows = COMMANDS.all;
  const many: readonly (readonly string[])[] = [
    [],
    ["k"],
    ["k", "0"],
    ["k", "l", "LEFT", "RIGHT", "0"],
    ["0", "1", "k", "LEFT"],
    ["BLOCK", "0", "STREAMS", "k", "$"],
  ];
  for (const { name } of rows) {
    if (name === "shutdown") continue;
    for (const args of many) {
      const words = [...name.split("|"), ...args].map((word) => `'${word}'`).join();
      // It throws where the command is not done.
      assert.equal(path.replies(`EVAL "redis.pcall(${words}) return 7" 0\r\n`), ":7\r\n", words);
    }
  }
});

Deno.test("a failure of the WAL rejects a script's first write, but no later one", async () => {
  const replayed = new ReplayedPath();
  const { scripts, services } = replayed.path.engine;
  await scripts.prepare();
  services.log = () => replayed.suspend("the disk has failed");
  const fail = "redis.log(redis.LOG_WARNING, 'now')";
  const run = (script: string): string => replayed.run(command("EVAL", script, 0));
  const transfer = `redis.call('DECRBY', 'from', 40) ${fail} return redis.call('INCRBY', 'to', 40)`;
  assert.equal(run(transfer), ":40\r\n");
  assert.match(run(transfer), /the disk has failed/);
  assert.equal(replayed.run(command("MGET", "from", "to")), "*2\r\n$3\r\n-40\r\n$2\r\n40\r\n");
});
