// suite: long
// Commands whose work must not depend on how much else exists. They count operations; `bench:growth` measures time.
import assert from "node:assert/strict";
import { createInboxMemory } from "../../../src/process/inbox.ts";
import { Interpreter } from "../../../src/scripts/interpreter.ts";
import { Store } from "../../../src/store/store.ts";
import { WaitTable } from "../../../src/store/shared_state/wait_table.ts";
import { RowTree } from "../../../src/store/stream/row_tree.ts";
import { countCalls } from "../../support/call_counts.ts";
import { EngineClient, errorOf } from "../../support/engine/engine_client.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { plain } from "../../support/clients/resp_client.ts";

async function run(client: EngineClient, ...commands: string[][]): Promise<unknown> {
  const replies = await client.pipeline(commands);
  assert.deepEqual(replies.map(errorOf).filter((error) => error !== null), []);
  return plain(replies.at(-1)!);
}

function times<T>(count: number, create: (i: number) => T): T[] {
  return Array.from({ length: count }, (_, i) => create(i + 1));
}

/** Loads a library with one function, which counts its calls. */
function load(library: string, name = library): string[] {
  const body = `local n = 0 redis.register_function('${name}', function() n = n + 1 return n end)`;
  return ["FUNCTION", "LOAD", "REPLACE", `#!lua name=${library}\n${body}`];
}

Deno.test("XPENDING with a range reads only the consumers that it returns", async () => {
  const client = new EngineClient(new EnginePath().engine);
  await run(
    client,
    ["XGROUP", "CREATE", "x", "g", "0", "MKSTREAM"],
    ...times(300, (i) => ["XADD", "x", `${i}-0`, "f", "v"]),
    ...times(300, (i) => `XREADGROUP GROUP g c${i} COUNT 1 STREAMS x >`.split(" ")),
  );
  const steps = await countCalls(RowTree.prototype, "next", async () => {
    const found = await run(client, ["XPENDING", "x", "g", "150", "+", "3"]) as string[][];
    assert.deepEqual(found.map(([, consumer]) => consumer), ["c150", "c151", "c152"]);
  });
  assert.ok(steps < 20, `${steps} rows were visited`);
});

Deno.test("XADD serves one blocked consumer of each group without loading the others", async () => {
  const { engine } = new EnginePath(), client = new EngineClient(engine), served: string[] = [];
  await run(client, ...times(2, (i) => ["XGROUP", "CREATE", "x", `g${i - 1}`, "0", "MKSTREAM"]));
  const consumers = times(40, (i) => {
    const consumer = new EngineClient(engine);
    const words = `XREADGROUP GROUP g${i % 2} c${i} BLOCK 0 STREAMS x >`.split(" ");
    return { consumer, done: consumer.pipeline([words]).then(() => served.push(`c${i}`)) };
  });
  const loaded = await countCalls(WaitTable.prototype, "argsOf", async () => {
    await run(client, ["XADD", "x", "*", "f", "v"]);
    await Promise.all([consumers[0].done, consumers[1].done]);
  });
  assert.deepEqual(served, ["c1", "c2"]);
  // Per group: the one that is served, and the next one.
  assert.equal(loaded, 4);
  for (const { consumer } of consumers) consumer.close();
});

Deno.test("PUBSUB SHARDCHANNELS skips the channels of the other kind", async () => {
  const { engine } = new EnginePath(), client = new EngineClient(engine);
  await run(new EngineClient(engine), ["SUBSCRIBE", ...times(5000, (i) => `c${i}`)]);
  await run(new EngineClient(engine), ["SSUBSCRIBE", "s"]);
  const list = (name: string) => run(client, ["PUBSUB", name]) as Promise<string[]>;
  const few = await countCalls(Store.prototype, "scanDatabase", async () => {
    assert.deepEqual(await list("SHARDCHANNELS"), ["s"]);
  });
  const all = await countCalls(Store.prototype, "scanDatabase", async () => {
    assert.equal((await list("CHANNELS")).length, 5000);
  });
  assert.ok(few * 2 < all, `${few} steps for one channel, ${all} for all`);
});

Deno.test("FUNCTION LOAD and DELETE compile no other library", async () => {
  const client = new EngineClient(new EnginePath().engine);
  await run(client, ...times(50, (i) => load(`f${i}`)));
  assert.equal(await run(client, ["FCALL", "f1", "0"]), 1);
  const compiled = await countCalls(Interpreter.prototype, "loadLibrary", async () => {
    assert.equal(await run(client, load("x"), ["FCALL", "x", "0"], ["FCALL", "x", "0"]), 2);
    assert.equal(await run(client, load("x"), ["FCALL", "x", "0"]), 1);
    assert.equal(await run(client, ["FUNCTION", "DELETE", "x"], ["FCALL", "f1", "0"]), 2);
  });
  // Each FUNCTION LOAD compiles its own library, once.
  assert.equal(compiled, 2);
  assert.equal(errorOf(await client.command("FCALL", "x", "0")), "ERR Function not found");
});

Deno.test("another worker finds a function that has moved to another library", async () => {
  const first = new EnginePath();
  const second = new EnginePath(null, [], {
    shared: {
      store: first.memory,
      inboxes: [createInboxMemory()],
      workerIndex: 0,
    },
  });
  const one = new EngineClient(first.engine), other = new EngineClient(second.engine);
  await run(one, ...times(20, (i) => load(`f${i}`)));
  assert.equal(await run(other, ["FCALL", "f1", "0"]), 1);
  await run(one, load("f1", "a"), load("f2", "f1"), load("f1", "b"));
  assert.equal(await run(other, ["FCALL", "f1", "0"]), 1);
  for (const name of ["a", "f2"]) {
    assert.equal(errorOf(await other.command("FCALL", name, "0")), "ERR Function not found");
  }
  assert.equal(errorOf(await other.command(...load("y", "B"))), "ERR Function B already exists");
});

Deno.test("trimming with ACKED, CLAIM and XINFO do not read all pending entries", async () => {
  const client = new EngineClient(new EnginePath().engine),
    words = (text: string) => text.split(" ");
  await run(
    client,
    ...times(1000, (i) => ["XADD", "x", `${i}-0`, "f", "v"]),
    words("XGROUP CREATE x g 100"),
    words("XREADGROUP GROUP g c STREAMS x >"),
    words("XREADGROUP GROUP g c CLAIM 900000 STREAMS x >"),
    words("XCLAIM x g c 0 700-0 TIME 2000"),
    words("XCLAIM x g c 0 900-0 800-0 600-0 TIME 1000"),
    words("XNACK x g FAIL IDS 1 950-0"),
    words("XACK x g 800-0"),
  );
  const claim = async (count: number) => {
    const reply = await run(
      client,
      words(`XREADGROUP GROUP g d COUNT ${count} CLAIM 900000 STREAMS x >`),
    );
    return (reply as string[][][][] | null)?.[0][1].map(([id]) => id);
  };
  const steps = await countCalls(RowTree.prototype, "next", async () => {
    assert.match(String(await run(client, words("XINFO STREAM x FULL"))), /nacked-count,1,/);
    assert.deepEqual(
      [await claim(3), await claim(9), await claim(9)],
      [["950-0", "600-0", "900-0"], ["700-0"], undefined],
    );
    assert.equal(await run(client, words("XADD x ACKED MAXLEN 990 * f v"), words("XLEN x")), 990);
  });
  assert.ok(steps < 200, `${steps} rows`);
  // An ID that the index cannot hold makes CLAIM scan again.
  await run(
    client,
    words("XADD x 4102444800000-70000 f v"),
    words("XREADGROUP GROUP g c STREAMS x >"),
  );
  await run(client, words("XCLAIM x g c 0 4102444800000-70000 TIME 1000"));
  assert.deepEqual(await claim(9), ["4102444800000-70000"]);
});

Deno.test("PFCOUNT estimates an unchanged sketch only once", async () => {
  const client = new EngineClient(new EnginePath().engine);
  const count = await run(client, ["PFADD", "p", ...times(5000, String)], ["PFCOUNT", "p"]);
  // The estimate ends with this call.
  const estimates = await countCalls(Math, "round", async () => {
    assert.equal(await run(client, ["PFCOUNT", "p"]), count);
  });
  assert.equal(estimates, 0);
  assert.notEqual(
    await run(client, ["PFADD", "p", ...times(99, (i) => `x${i}`)], ["PFCOUNT", "p"]),
    count,
  );
});

Deno.test("XINFO STREAM counts the messages of idempotent producers without reading them", async () => {
  const client = new EngineClient(new EnginePath().engine);
  await run(
    client,
    ...times(5, (i) => ["XADD", "x", `${i}-0`, "f", "v"]),
    ["XADD", "x", "4102444800000-0", "f", "v"],
    ...times(5, (i) => ["XIDMPRECORD", "x", "expired", `${i}`, `${i}-0`]),
    ...times(450, (i) => ["XADD", "x", "IDMP", `producer${i % 3}`, `${i}`, "*", "f", "v"]),
  );
  const steps = await countCalls(RowTree.prototype, "next", async () => {
    const info = String(await run(client, ["XINFO", "STREAM", "x"]));
    assert.match(info, /pids-tracked,3,iids-tracked,300,/);
  });
  assert.ok(steps < 20, `${steps} rows`);
});
