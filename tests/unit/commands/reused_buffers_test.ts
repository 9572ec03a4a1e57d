// Commands that reuse a buffer or an earlier computation must not see what another has left there.
import assert from "node:assert/strict";
import fc from "../../support/seeded_fast_check.ts";
import { EngineClient } from "../../support/engine/engine_client.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";

const { engine } = new EnginePath(), client = new EngineClient(engine);
const textOf = (reply: unknown) =>
  reply instanceof Uint8Array ? new TextDecoder().decode(reply) : reply;

Deno.test("a pipeline finds its keys after any number of valid and invalid SELECTs", async () => {
  const select = fc.constantFrom(["0"], ["1"], ["2"], ["99"], ["x"], [], ["1", "1"]);
  for (const database of ["2", "1", "0"]) {
    await client.pipeline([["SELECT", database], ["MSET", "a", database, "b", database]]);
  }
  await fc.assert(fc.asyncProperty(fc.array(select, { maxLength: 12 }), async (selects) => {
    await client.command("SELECT", "0");
    const replies = await client.pipeline(
      selects.flatMap((words) => [["SELECT", ...words], ["GET", "a"], ["GET", "b"]]),
    );
    let database = "0";
    selects.forEach((words, i) => {
      if (words.length === 1 && /^\d$/.test(words[0])) database = words[0];
      assert.deepEqual(replies.slice(i * 3 + 1, i * 3 + 3).map(textOf), [database, database]);
    });
  }));
});

Deno.test("transactions that are open together keep their own arguments", async () => {
  const other = new EngineClient(engine);
  await client.pipeline([["MULTI"], ["ECHO", "released"], ["EXEC"]]);
  for (const length of [0, 1, 5, 200, 512, 513]) {
    const texts = ["a", "b"].map((letter) => letter.repeat(length));
    await client.pipeline([["MULTI"], ["ECHO", texts[0]], ["ECHO", "end"]]);
    await other.pipeline([["MULTI"], ["ECHO", texts[1]], ["ECHO", "end"]]);
    for (const [i, each] of [client, other].entries()) {
      assert.deepEqual((await each.command("EXEC") as unknown[]).map(textOf), [texts[i], "end"]);
    }
  }
});

Deno.test("PFMERGE and PFCOUNT of sparse and dense sketches equal one PFADD of all", async () => {
  const elements = (name: string, count: number) =>
    Array.from({ length: count }, (_, i) => `${name}${i}`);
  for (const counts of [[3, 3], [3, 4000], [4000, 3], [4000, 4000], [1000, 1000]]) {
    const [a, b] = [elements("a", counts[0]), elements("b", counts[1])];
    await client.pipeline([["DEL", "a", "b", "all"], ["PFADD", "a", ...a], ["PFADD", "b", ...b]]);
    await client.command("PFADD", "all", ...a, ...b);
    const [countA, all] = await client.pipeline([["PFCOUNT", "a"], ["PFCOUNT", "all"]]);
    assert.equal(await client.command("PFCOUNT", "a", "b"), all);
    assert.equal(await client.command("PFCOUNT", "a"), countA);
    await client.command("PFMERGE", "a", "b");
    assert.equal(await client.command("PFCOUNT", "a"), all);
  }
});

Deno.test("COPY keeps strings of every form apart", async () => {
  for (const length of [458_752, 8001, 8000, 321, 5, 0]) {
    const value = "0123456".repeat(length).slice(0, length);
    await client.pipeline([["SET", "a", value], ["COPY", "a", `copy${length}`]]);
    assert.equal(textOf(await client.command("GET", `copy${length}`)), value);
  }
});

Deno.test("short set, DUMP and SORT results survive later ones in a batch, EXEC or script", async () => {
  const commandsOf = (script: string) =>
    ["1", "2"].flatMap((n) => script.replaceAll("#", n).split("; ").map((line) => line.split(" ")));
  await client.pipeline(commandsOf(
    "SADD s# #1 #2; SADD t# a# #2; ZADD z# # a# 5 b#; RPUSH l# #3 #1; HSET h# f #; SET v# v#",
  ));
  const commands = commandsOf(
    "SUNION s# t#; SINTER s# t#; SDIFF t# s#; ZUNION 2 z# s# WITHSCORES; ZDIFF 2 z# t#; " +
      "DUMP s#; DUMP z#; DUMP l#; DUMP h#; DUMP v#; SORT l#; SORT_RO s# DESC; " +
      "SORT l# STORE sorted#; SORT z# ALPHA; SUNIONSTORE union# s# t#; ZRANGESTORE range# z# 0 -1; " +
      "DUMP sorted#; DUMP union#; DUMP range#",
  );
  const alone = [], aloneInJson = [];
  for (const words of commands) {
    alone.push(await client.command(...words));
    aloneInJson.push(JSON.parse(await client.json(words)).result);
  }
  assert.deepEqual(await client.pipeline(commands), alone);
  assert.deepEqual((await client.pipeline([["MULTI"], ...commands, ["EXEC"]])).at(-1), alone);
  const calls = commands.map((words) => `redis.call("${words.join('", "')}")`);
  assert.deepEqual(await client.command("EVAL", `return {${calls}}`, "0"), alone);
  for (const words of [["MULTI"], ...commands]) await client.json(words);
  assert.deepEqual(JSON.parse(await client.json(["EXEC"])).result, aloneInJson);
});
