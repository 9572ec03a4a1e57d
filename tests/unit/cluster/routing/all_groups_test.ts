// suite: long
// Commands for all shard groups, with slots that move and clients that leave at chosen points.
import assert from "node:assert/strict";
import { finishQuery } from "../../../../src/commands/search/query_turns.ts";
import { WAIT } from "../../../../src/engine/run_result.ts";
import { HALF_CLOSED_WAIT_MS } from "../../../../src/limits.ts";
import { NODE_PRIMARY, NODE_REPLICA } from "../../../../src/process/shared_cluster_state.ts";
import { plain } from "../../../support/clients/reply_parser.ts";
import { EngineClient } from "../../../support/engine/engine_client.ts";
import { LocalGroup } from "../../../support/engine/local_group.ts";
import { LocalPubSub } from "../../../support/engine/node_pair.ts";
import { SkippingClock } from "../../../support/faults/skipping_clock.ts";

/** A key of each group. */
const FIRST_KEY = "k{b}", SECOND_KEY = "k{a}";

/** Creates two groups with one document each. */
async function createGroups(): Promise<LocalGroup[]> {
  const pubSub = new LocalPubSub(), groups = [1, 2].map((number) => new LocalGroup(number, pubSub));
  assert.equal(await groups[0].ask("FT.CREATE i SCHEMA t TAG"), "+OK");
  for (const key of [FIRST_KEY, SECOND_KEY]) await groups[0].ask(`HSET ${key} t x`);
  assert.deepEqual(keyCounts(groups), [1, 1]);
  return groups;
}

function keyCounts(groups: readonly LocalGroup[]): number[] {
  return groups.map(({ path }) => path.engine.store.entryCounts(0).entries);
}

Deno.test("DELPREFIX covers slots whose move the coordinator has not heard of", async () => {
  const groups = await createGroups(), [first, second] = groups;
  // The second group scans just before it takes its slots, and the first one's view never changes.
  second.setUpperOwner(1);
  first.intercept(async (_, send, group) => {
    const reply = await send();
    if (group === 2) second.setUpperOwner(2);
    return reply;
  });
  assert.equal(await first.ask("DELPREFIX k"), 2);
  assert.deepEqual(keyCounts(groups), [0, 0]);
});

Deno.test("DELPREFIX through a replica covers slots that leave the only group meanwhile", async () => {
  const groups = await createGroups(), [first] = groups, { cluster } = first.path.engine.services;
  first.setUpperOwner(1);
  cluster!.role = NODE_REPLICA;
  const deleting = first.ask("DELPREFIX k");
  // The same node then plays the primary that receives the command.
  cluster!.role = NODE_PRIMARY;
  first.setUpperOwner(2);
  assert.equal(await deleting, 2);
  assert.deepEqual(keyCounts(groups), [0, 0]);
});

Deno.test("FT.DROPINDEX DD covers slots that leave the only group meanwhile", async () => {
  const groups = await createGroups(), [first] = groups;
  await first.ask("FT.ALIASADD alias i");
  first.setUpperOwner(1);
  const dropping = first.ask("FT.DROPINDEX alias DD");
  first.setUpperOwner(2);
  assert.equal(await dropping, "+OK");
  assert.deepEqual(keyCounts(groups), [0, 0]);
  assert.deepEqual(groups.map(({ path }) => path.searches.all.length), [0, 0]);
});

Deno.test("FT.DROPINDEX DD keeps the index if a group fails, so that it can be repeated", async () => {
  const groups = await createGroups(), [first] = groups;
  let isDown = true;
  first.intercept(async (line, send, group) =>
    isDown && group === 2 && !line.includes("SYNC") ? "-CLUSTERDOWN down\r\n" : await send()
  );
  assert.equal(await first.ask("FT.DROPINDEX i DD"), "-CLUSTERDOWN down");
  isDown = false;
  assert.match(String(await first.ask("FT.DROPINDEX i DD more")), /^-ERR/);
  assert.equal(await first.ask("FT.DROPINDEX i KEEP"), "-ERR syntax error");
  assert.deepEqual(keyCounts(groups), [0, 1]);
  assert.equal(await first.ask("FT.DROPINDEX i DD"), "+OK");
  assert.deepEqual(keyCounts(groups), [0, 0]);
});

Deno.test("a cursor covers all groups", async () => {
  const [first] = await createGroups();
  const query = "FT.AGGREGATE i * LOAD 1 __key SORTBY 1 @__key WITHCURSOR COUNT 1";
  const [page, id] = await first.ask(query) as unknown[];
  assert.deepEqual(page, [1, ["__key", SECOND_KEY]]);
  assert.deepEqual(await first.ask(`FT.CURSOR READ i ${id}`), [[1, ["__key", FIRST_KEY]], 0]);
});

Deno.test("a local query is repeated on all groups if slots have left meanwhile", async () => {
  const [first] = await createGroups(), { cluster, searches } = first.path.engine.services;
  let isShared = false;
  Object.defineProperty(cluster!.slots, "isShared", { get: () => isShared });
  assert.deepEqual(await first.ask("FT.SEARCH i * LIMIT 0 0"), [1]);
  // A query is counted when it ends.
  searches.find(0, "i")!.countQuery = () => void (isShared = true);
  assert.deepEqual(await first.ask("FT.SEARCH i * LIMIT 0 0"), [2]);
});

Deno.test("a merge is cancelled if its client has stopped sending and it keeps others waiting", async () => {
  const [first] = await createGroups(), { engine } = first.path, { services } = engine;
  using clock = new SkippingClock();
  const { yieldToClients } = services, run = engine.run.bind(engine);
  Object.assign(services, {
    yieldToClients: () => (clock.skip(HALF_CLOSED_WAIT_MS), yieldToClients()),
  });
  engine.run = (session, ...rest) => {
    const result = run(session, ...rest);
    // A connection notices the end of its input only in a wait that watches the socket.
    const isWatched = result.outcome === WAIT && result.wait.kind.atInputEnd !== "unwatched";
    if (isWatched && session === first.client.session) engine.endInput(session);
    return result;
  };
  assert.deepEqual(await first.ask("FT.SEARCH i * LIMIT 0 0"), [2]);

  const ready = Promise.withResolvers<void>();
  const other = finishQuery(services, first.path.session, emptyQuery(), ready.promise);
  assert.match(String(await first.ask("FT.SEARCH i *")), /^-ERR the query was cancelled/);
  ready.resolve();
  await other;
});

function* emptyQuery(): Generator<null, () => void> {
  yield null;
  return () => {};
}

Deno.test("SKIPINITIALSCAN applies to every group, until FT.ALTER scans", async () => {
  const [first] = await createGroups();
  assert.equal(await first.ask("FT.CREATE j SKIPINITIALSCAN SCHEMA t TAG"), "+OK");
  assert.deepEqual(await first.ask("FT.SEARCH j * LIMIT 0 0"), [0]);
  assert.equal(await first.ask("FT.ALTER j SCHEMA ADD u TAG"), "+OK");
  assert.deepEqual(await first.ask("FT.SEARCH j * LIMIT 0 0"), [2]);
});

for (const isCarried of [false, true]) {
  Deno.test(`FT.CREATE outlasts the first group, whose slots ${isCarried ? "carry" : "lack"} the index`, async () => {
    const groups = await createGroups(), [first, second] = groups;
    const stepAfterMove = isCarried ? "CHECKSUM" : "CHANGE";
    const other = new EngineClient(second.path.engine);
    let hasSentChange = false, hasMoved = false;
    second.intercept(async (line, send) => {
      hasSentChange ||= line.includes("CHANGE");
      if (hasMoved || !hasSentChange || !line.includes(stepAfterMove)) return send();
      hasMoved = true;
      if (isCarried) await first.ask("FT.SEARCH j *");
      for (const group of groups) group.retireFirstGroup();
      // The former first group never hears of this index, and must not remove it.
      await other.command(..."FT.CREATE k SCHEMA t TAG".split(" "));
      return send();
    });
    assert.equal(await second.ask("FT.CREATE j SCHEMA t TAG"), "+OK");
    assert.deepEqual((await second.ask("FT._LIST") as string[]).sort(), ["i", "j", "k"]);
  });
}

Deno.test("a copy of the definitions that another has overtaken does not undo it", async () => {
  const [first, second] = await createGroups();
  first.intercept(async (line, send) => {
    if (line.includes("SYNC") && first.path.searches.all.length === 2) {
      await second.ask("FT.CREATE k SCHEMA t TAG");
    }
    return send();
  });
  assert.equal(await first.ask("FT.CREATE j SCHEMA t TAG"), "+OK");
  assert.deepEqual(second.path.searches.all.map(({ name }) => name), ["i", "j", "k"]);
});

function definitionsOf({ path }: LocalGroup): unknown {
  return new Map(path.searches.all.map(({ name, definition }) => [name, definition]));
}

const INDEX_CHANGES = [
  "FT.CREATE j SCHEMA t TAG",
  "FT.ALTER j SCHEMA ADD u TAG",
  "FT.ALIASADD alias j",
  "FT.ALIASUPDATE alias i",
  "FT.DROPINDEX j",
  "FT.DROPINDEX alias DD",
];

Deno.test("the groups exchange only the definitions that differ", async () => {
  const groups = await createGroups();
  const [first, second] = groups;
  let bytes = 0;
  for (const group of groups) {
    group.intercept(async (line, send) => {
      const reply = await send();
      bytes += line.length + reply.length;
      return reply;
    });
  }
  const create = (name: string) =>
    `FT.CREATE ${name} PREFIX 1 ${name.repeat(200)} SKIPINITIALSCAN SCHEMA t TAG`;
  for (let i = 0; i < 20; i++) assert.equal(await first.ask(create(`n${i}`)), "+OK");
  for (const line of [...INDEX_CHANGES, "FT.INFO absent"]) {
    bytes = 0;
    assert.match(`${await second.ask(line)}`, line.endsWith("absent") ? /no such index/i : /OK/);
    assert.ok(bytes < 5000, `${line}: ${bytes} bytes`);
    assert.deepEqual(definitionsOf(second), definitionsOf(first));
  }
  const replies = await Promise.all(
    ["a", "b", "c", "d"].map((name, i) =>
      new EngineClient(groups[i % 2].path.engine).command(...create(name).split(" "))
    ),
  );
  assert.deepEqual(replies.map(plain), Array(4).fill("+OK"));
  assert.deepEqual(definitionsOf(second), definitionsOf(first));
  assert.ok(bytes < 40_000, `simultaneous changes: ${bytes} bytes`);
});

Deno.test("DELPREFIX deletes a model's keys in all groups, if the user may", async () => {
  const [first] = await createGroups();
  for (const key of [FIRST_KEY, SECOND_KEY]) await first.ask(`SET proxy:m%3A8b:${key} 1`);
  await first.ask("ACL SETUSER default resetkeys ~proxy:m:*");
  assert.equal(await first.ask("DELPREFIX proxy:m:8b:"), 0);
  await first.ask("ACL SETUSER default ~proxy:*");
  assert.equal(await first.ask("DELPREFIX proxy:m:8b:"), 2);
});
