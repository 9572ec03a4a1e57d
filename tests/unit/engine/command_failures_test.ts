// suite: long
// An exception in a command handler costs that command, unless it interrupts a store mutation.
import assert from "node:assert/strict";
import type { CommandContext } from "../../../src/commands/context/context.ts";
import { INTERNAL_ERROR } from "../../../src/protocol/error_replies.ts";
import { COMMANDS } from "../../../src/commands/table.ts";
import { beginMutation, endMutation } from "../../../src/store/mutation.ts";
import { EngineClient } from "../../support/engine/engine_client.ts";
import { replaceHandlers } from "../../support/faults/replaced_handlers.ts";
import { ReplayedPath } from "../../support/engine/replayed_path.ts";
import { plain } from "../../support/clients/reply_parser.ts";
import { checkInvariants } from "../../support/store/store_invariants.ts";

const FAILED = `-${INTERNAL_ERROR}`;
/** Long enough to be pinned while its reply is sent. */
const LARGE = "v".repeat(500_000);

async function createServer() {
  const replayed = new ReplayedPath(["--maxmemory", "16mb"], 2 ** 22),
    { engine } = replayed.path,
    logged: string[] = [];
  Object.assign(engine.services, { log: (_: string, text: string) => logged.push(text) });
  const connect = () => {
    const client = new EngineClient(engine, () => replayed.write());
    const run = async (...lines: string[]) =>
      (await client.pipeline(lines.map((line) => line.split(" ")))).map(plain);
    return Object.assign(run, { session: client.session });
  };
  const run = connect();
  await run("SET a 1", "SADD s 1", "SADD t 1", `SET large ${LARGE}`);
  /** No lock, pin or unlogged change is left, and the exception was logged and counted. */
  const assertRecovered = async () => {
    assert.equal(logged.length, 1);
    assert.match(logged[0], /^exception in command handler \w+: .*injected\n\s+at /s);
    const [info, ...changes] = await run("INFO stats", "SET a 2", "DEL large");
    assert.match(String(info), /^handler_exceptions:1\r$/m);
    assert.deepEqual(changes, ["+OK", 1]);
    assert.equal(engine.store.hasWriteLocks, false);
    checkInvariants(engine.store);
    assert.equal(replayed.replayed(1), replayed.state);
    const used = /^used_memory:(\d+)/m.exec(String(await run("INFO memory")))![1];
    assert.ok(Number(used) < emptyBytes + LARGE.length / 2, "the large value is still pinned");
  };
  const emptyBytes = Number(/^used_memory:(\d+)/m.exec(String(await run("INFO memory")))![1]) -
    LARGE.length;
  return { run, connect, assertRecovered };
}

/** Makes the command throw after it has done its work and replied. */
function failing(name: string): Disposable {
  const command = COMMANDS.get(name), { run } = command;
  return replaceHandlers(command, {
    run(c: CommandContext) {
      run(c);
      if (c.needsLock) return;
      throw new Error("injected");
    },
  });
}

/** One command of each kind of locking, and how to see its effect. */
const CALLS = [
  { call: "GET large" },
  { call: "INCRBY a 4", check: "GET a", result: "5" },
  { call: "EXISTS a s" },
  { call: "MSET a 7 b 8", check: "GET b", result: "8" },
  { call: "SINTER s t" },
  { call: "RENAME s u", check: "SCARD u", result: 1 },
  { call: "DBSIZE" },
];

const WRAPPERS: Record<string, (call: string) => [string[], unknown[]]> = {
  "a pipeline": (call) => [["STRLEN a", call, "SETNX c 1"], [1, FAILED, 1]],
  MULTI: (call) => [
    ["MULTI", "SETNX c 1", call, "SETNX d 1", "EXEC"],
    ["+OK", "+QUEUED", "+QUEUED", "+QUEUED", [1, FAILED, 1]],
  ],
  "a script": (call) => [
    [`EVAL return{redis.pcall(unpack(ARGV)),redis.call('setnx','c',1)} 0 ${call}`],
    [[FAILED, 1]],
  ],
};

for (const [where, wrap] of Object.entries(WRAPPERS)) {
  Deno.test(`an exception in ${where} costs one command, whose completed change is logged`, async () => {
    for (const { call, check, result } of CALLS) {
      const { run, assertRecovered } = await createServer(), [lines, replies] = wrap(call);
      {
        using _ = failing(call.split(" ")[0].toLowerCase());
        assert.deepEqual(await run(...lines), replies, call);
      }
      if (check !== undefined) assert.deepEqual(await run(check), [result], call);
      await assertRecovered();
    }
  });
}

Deno.test("an exception while serving a blocked client fails its command, and not the writer's", async () => {
  const { run, connect, assertRecovered } = await createServer(), blocked = connect()("BLPOP l 0");
  {
    using _ = failing("blpop");
    assert.deepEqual(await run("RPUSH l x y"), [2]);
    assert.deepEqual(await blocked, [FAILED]);
  }
  await assertRecovered();
});

Deno.test("an exception in a deferred command becomes its error reply", async () => {
  const fail = () => {
    throw new Error("injected");
  };
  for (const createTask of [() => Promise.resolve().then(fail), () => Promise.resolve(fail)]) {
    const { run, assertRecovered } = await createServer();
    using _ = replaceHandlers(COMMANDS.get("time"), { run: (c) => c.park(createTask()) });
    assert.deepEqual(await run("TIME", "PING"), [FAILED, "+PONG"]);
    await assertRecovered();
  }
});

Deno.test("an exception among the keys of MGET leaves a well-formed reply", async () => {
  const { run, assertRecovered } = await createServer(), mget = COMMANDS.get("mget");
  const { each } = mget, keys = Array.from({ length: 3000 }, (_, i) => i === 2999 ? "last" : "a");
  {
    using _ = replaceHandlers(mget, {
      each(c, index) {
        if (index === keys.length) throw new Error("injected");
        each!(c, index);
      },
    });
    assert.deepEqual(await run(`MGET ${keys.join(" ")}`, "PING"), [FAILED, "+PONG"]);
  }
  await assertRecovered();
});

Deno.test("an exception during a store mutation ends the process, with the cause", async () => {
  const { run } = await createServer();
  using _ = replaceHandlers(COMMANDS.get("incr"), {
    run() {
      beginMutation();
      throw new Error("injected");
    },
  });
  // In this test the abort is an exception.
  await assert.rejects(run("INCR a"), /incr failed during a store mutation: .*injected/s);
  endMutation();
});
