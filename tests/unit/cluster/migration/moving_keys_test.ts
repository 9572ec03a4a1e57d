// suite: long
// What clients see while slots move: each key once, no stale watch or lease, no dropped definition.
import assert from "node:assert/strict";
import { slotOf, type SlotRange } from "../../../../src/bytes/slots.ts";
import { sleep } from "../../../../src/runtime/sleep.ts";
import { LocalCluster, type LocalNode } from "../../../support/engine/local_node.ts";
import { until } from "../../../support/polling.ts";

// Waits on shared memory outlive a test.
const OPTIONS = { sanitizeOps: false, sanitizeResources: false };
const KEYS = Array.from({ length: 200 }, (_, i) => `doc:${i}`);
const slot = (key: string) => slotOf(new TextEncoder().encode(key));
const SLOT = slot(KEYS[0]), ONE_SLOT: SlotRange[] = [[SLOT, SLOT]];
const LOWER: SlotRange[] = [[0, 4095]], UPPER: SlotRange[] = [[4096, 16_383]];
const libraryOf = (name: string) =>
  `#!lua name=${name}\nredis.register_function('${name}', function() return 1 end)`;
const words = (line: string) => line.split(" ");

async function assertEachKeyOnce(nodes: readonly LocalNode[], when: string): Promise<void> {
  const listed: string[] = [];
  for (const node of nodes) {
    const keys = await node.ask("KEYS", "*") as string[], count = keys.length;
    const [, scanned] = await node.ask(...words("SCAN 0 COUNT 100000")) as [string, string[]];
    listed.push(...keys);
    assert.deepEqual(scanned.sort(), keys.sort(), when);
    assert.equal(await node.ask("DBSIZE"), count, when);
    assert.match(
      node.run("info keyspace"),
      count === 0 ? /^(?![^]*keys=[1-9])/ : new RegExp(`db0:keys=${count},expires=${count},`),
      when,
    );
    assert.match(node.run("memory stats"), new RegExp(`keys.count\r\n:${count}\r\n`), when);
    for (let i = 0; i < 20; i++) {
      const key = await node.ask("RANDOMKEY") as string | null;
      assert.ok(key === null ? count === 0 : keys.includes(key), `${when}: ${key}`);
    }
    for (const key of KEYS.slice(0, 6)) {
      const inSlot = keys.filter((each) => slot(each) === slot(key));
      assert.equal(await node.ask(...words(`CLUSTER COUNTKEYSINSLOT ${slot(key)}`)), inSlot.length);
      assert.deepEqual(await node.ask(...words(`CLUSTER GETKEYSINSLOT ${slot(key)} 9`)), inSlot);
    }
  }
  assert.deepEqual(listed.sort(), KEYS.toSorted(), when);
}

async function assertEachDocumentOnce(nodes: readonly LocalNode[]): Promise<void> {
  for (const node of nodes) {
    const [total] = await node.ask(...words("FT.SEARCH docs * LIMIT 0 0")) as [number];
    const info = await node.ask("FT.INFO", "docs") as unknown[];
    assert.deepEqual([total, info[info.indexOf("num_docs") + 1]], [KEYS.length, KEYS.length]);
    assert.equal((await node.ask("FT.TAGVALS", "docs", "tag") as string[]).length, KEYS.length);
  }
}

Deno.test("slots that move between groups", OPTIONS, async (test) => {
  await using cluster = new LocalCluster({ isConnected: true });
  const nodes = [cluster.add(1), cluster.add(2)], [first, second] = nodes;
  await until(
    "both serve",
    () => nodes.every(({ isReady, node }) => isReady && node.member.role === "primary"),
  );
  await until("both know the slots", () => second.clusterState.slots.ownerOf(0) === 1);
  const ownerOf = (key: string) => nodes[first.clusterState.slots.ownerOf(slot(key)) - 1];
  const fill = () => {
    for (const key of KEYS) ownerOf(key).run(`hset ${key} tag ${key}`, `expire ${key} 1000`);
  };
  /** Moves slots, and calls `check` once the first step is copied but not handed over. */
  const giveAround = async (
    from: LocalNode,
    to: LocalNode,
    slots: SlotRange[],
    check: () => Promise<void>,
    stage = "put",
  ) => {
    let checking: Promise<void> | null = null;
    cluster.beforeRequest = (request) => {
      const isCopied = request.type !== "put" || request.piece > 0 && request.bytes.length === 0;
      if (request.type === stage && isCopied && checking === null) {
        return (checking = check()).catch(() => {});
      }
    };
    await from.give(slots, to);
    assert.notEqual(checking, null);
    await checking;
  };
  fill();
  assert.equal(await first.ask(...words("FT.CREATE docs SCHEMA tag TAG")), "+OK");

  await test.step("a group without slots coordinates a query", () => assertEachDocumentOnce(nodes));

  await test.step("each key is listed once during an import, and during a handover", async () => {
    await giveAround(first, second, LOWER, async () => {
      assert.ok(second.store.entryCounts(0).entries > 0);
      await assertEachKeyOnce(nodes, "importing");
      await assertEachDocumentOnce(nodes);
    });
    await giveAround(second, first, LOWER, () => assertEachKeyOnce(nodes, "handing over"), "take");
    await assertEachKeyOnce(nodes, "moved");
    await assertEachDocumentOnce(nodes);
  });

  await test.step("keys that the source has yet to delete are not counted", async () => {
    let isMoving = true, leftovers = 0;
    const moving = first.give(LOWER, second).finally(() => isMoving = false);
    for (; isMoving; await sleep(0)) {
      const [own, other] = nodes.map((node) => Number(node.run("dbsize").slice(1)));
      assert.equal(own + other, KEYS.length);
      if (first.store.entryCounts(0).entries > own) leftovers++;
    }
    await moving;
    assert.ok(leftovers > 0);
  });

  await test.step("DELPREFIX deletes and counts each key once", async () => {
    await giveAround(second, first, LOWER, async () => {
      assert.equal(await first.ask("DELPREFIX", "doc:"), KEYS.length);
    });
    // It starts just before a handover, or during one.
    for (const stage of ["put", "take"]) {
      fill();
      let deleting: Promise<unknown> | null = null;
      await giveAround(first, second, LOWER, () => {
        deleting = first.ask("DELPREFIX", "doc:");
        return Promise.resolve();
      }, stage);
      assert.equal(await deleting, KEYS.length);
      assert.deepEqual(nodes.map((node) => node.run("dbsize")), [":0\r\n", ":0\r\n"]);
      await second.give(LOWER, first);
    }
  });

  await test.step("FT.DROPINDEX DD deletes the keys of slots that are being handed over", async () => {
    fill();
    let dropping: Promise<unknown> | null = null;
    await giveAround(first, second, ONE_SLOT, () => {
      dropping = first.ask(...words("FT.DROPINDEX docs DD"));
      return Promise.resolve();
    }, "take");
    const reply = await dropping;
    await second.give(ONE_SLOT, first);
    assert.equal(reply, "+OK");
    assert.equal(await first.ask("DBSIZE"), 0);
    assert.deepEqual(await first.ask("FT._LIST"), []);
  });

  await test.step("keys that are flushed after they were copied do not reach the destination", async () => {
    fill();
    await giveAround(first, second, ONE_SLOT, async () => {
      assert.equal(await first.ask("FLUSHDB"), "+OK");
    });
    await second.give(ONE_SLOT, first);
    assert.equal(await first.ask("DBSIZE"), 0);
  });

  await test.step("FLUSHALL resets the counts", async () => {
    fill();
    first.run("flushall");
    await first.give(ONE_SLOT, second);
    first.run(`set ${KEYS[1]} 1`);
    assert.equal(first.run("dbsize"), ":1\r\n");
    await second.give(ONE_SLOT, first);
  });

  await test.step("a watch and a lease end when their slot moves, even without a key", async () => {
    const [key, other] = KEYS, exec = () => first.run("multi", `set ${other} 1`, "exec");
    first.run(`watch ${key}`);
    await first.give(ONE_SLOT, second);
    assert.match(exec(), /\*-1\r\n$/);
    await second.give(ONE_SLOT, first);

    const [, , token] = await first.ask("GETLEASE", key, "LEASE", "60000") as unknown[];
    first.run(`watch ${key}`);
    await first.give(ONE_SLOT, second);
    second.run(`set ${key} 1`, `del ${key}`);
    await second.give(ONE_SLOT, first);
    assert.match(exec(), /\*-1\r\n$/);
    assert.equal(await first.ask("SET", key, "stale", "LEASE", String(token)), null);
  });

  await test.step("dropped definitions stay dropped when a group gets slots again", async () => {
    await first.ask(...words("FT.CREATE old SCHEMA n NUMERIC"));
    for (const name of ["old", "late", "kept"]) {
      await first.ask("FUNCTION", "LOAD", libraryOf(name));
    }
    const sha1 = await first.ask("SCRIPT", "LOAD", "return 1") as string;
    await first.give([...LOWER, ...UPPER], second);
    for (const line of ["FT.DROPINDEX old", "FUNCTION DELETE old", "SCRIPT FLUSH"]) {
      assert.equal(await second.ask(...words(line)), "+OK");
    }
    await second.committed();
    await giveAround(second, first, ONE_SLOT, async () => {
      assert.equal(await second.ask("FUNCTION", "DELETE", "late"), "+OK");
    });
    assert.deepEqual(await second.ask("FT._LIST"), []);
    assert.deepEqual(first.store.functions.names, ["kept"]);
    assert.deepEqual(await first.ask("SCRIPT", "EXISTS", sha1), [0]);
  });

  await test.step("an index that is dropped during a handover stays dropped", async () => {
    await second.ask(...words("FT.CREATE brief SCHEMA n NUMERIC"));
    await first.give(ONE_SLOT, second);
    await giveAround(second, first, ONE_SLOT, async () => {
      assert.equal(await second.ask("FT.DROPINDEX", "brief"), "+OK");
    }, "take");
    assert.deepEqual(await second.ask("FT._LIST"), []);
  });
});
