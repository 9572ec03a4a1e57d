// suite: long, alone
// Cache rules in a real cluster: replicas, failovers and slot migrations.
import assert from "node:assert/strict";
import { needs, needsAll, needsUnix } from "../../support/needs.ts";
import { ask, NodeGroup, untilReply } from "../../support/servers/node_group.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { runHere } from "../../support/servers/tool_run.ts";

const RULES = ["--cache-rule", "kv:* persist=no llm:* coalesce=10m soft-ttl=1ms max-age=1h"];

Deno.test(
  "a replica never waits or hides a value, and a failover brings no older transient value back",
  {
    ...needsAll(needs("nats-server"), needsUnix("SIGSTOP")),
  },
  async () => {
    await using group = await NodeGroup.start();
    const [old, next] = await group.addPair(...RULES);
    await ask(old, "MSET", "kv:a", "old", "llm:a", "v");
    await untilReply(next, /^1$/, "EXISTS", "llm:a");
    for (const _ of [1, 2]) {
      assert.deepEqual(
        [await ask(next, "GET", "llm:a"), await ask(next, "GET", "llm:b")],
        ["v", null],
      );
    }
    assert.equal(await ask(next, "GET", "kv:a"), null);
    assert.match(String(await ask(next, "GETLEASE", "other")), /READONLY /);

    Deno.kill(old.pid, "SIGSTOP");
    try {
      await group.primary([next]);
      await untilReply(next, /OK/, "SET", "kv:a", "new");
    } finally {
      Deno.kill(old.pid, "SIGCONT");
    }
    await ask(next, "CONFIG", "SET", "cache-rule", "");
    await ask(next, "PERSIST", "llm:a");
    assert.ok(Number(await ask(next, "TTL", "llm:a")) > 3000);
    await ask(next, "SET", "later", "1");
    await untilReply(old, /^1$/, "GET", "later");
    assert.equal(await ask(old, "GET", "kv:a"), null);
  },
);

Deno.test("a slot migration carries transient keys, with the writes made meanwhile", {
  ...needs("nats-server"),
}, async () => {
  await using group = await NodeGroup.start();
  const nodes = await Promise.all(
    ["1", "2"].map((number) => group.add("--cluster-group", number, ...RULES)),
  );
  for (const node of nodes) await group.primary([node]);
  using first = await connect(nodes[0].port), second = await connect(nodes[1].port);
  const keys = Array.from({ length: 200 }, (_, i) => `kv:${i}`);
  const run = async (...command: string[]) => {
    const replies: string[] = [];
    for (let left = keys, turn = 0; left.length > 0; turn++) {
      const commands = left.map((key) => command.toSpliced(1, 0, key));
      const texts = (await [first, second][turn % 2].pipeline(commands)).map(plain).map(String);
      const isRedirected = (text: string) => /^-(?:MOVED|TRYAGAIN)/.test(text);
      replies.push(...texts.filter((text) => !isRedirected(text)));
      left = left.filter((_, i) => isRedirected(texts[i]));
    }
    return replies;
  };
  await run("SET", "0");
  let isMoving = true, rounds = 0;
  const moved = runHere("cluster", "add-group", "2", "--port", String(nodes[0].port));
  void moved.finally(() => isMoving = false);
  while (isMoving) assert.deepEqual(new Set(await run("INCR")), new Set([String(++rounds)]));
  assert.equal((await moved).code, 0);
  assert.deepEqual(new Set(await run("GET")), new Set([String(rounds)]));
  assert.match(String(await ask(nodes[1], "INFO", "keyspace")), /db0:keys=\d{2,3},/);
});
