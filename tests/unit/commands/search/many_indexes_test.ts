// suite: long
// A server with thousands of search indexes. The work of a command must not grow with them.
import assert from "node:assert/strict";
import { SEARCH_INDEXES_MAX } from "../../../../src/limits.ts";
import { maintain } from "../../../../src/search/index_maintenance.ts";
import type { SearchIndex } from "../../../../src/search/search_index.ts";
import { Store } from "../../../../src/store/store.ts";
import { countCalls } from "../../../support/call_counts.ts";
import { SearchEngine } from "../../../support/engine/search_engine.ts";

const COUNT = 1000;

async function createEngine(count = COUNT): Promise<SearchEngine> {
  const engine = new SearchEngine();
  await engine.repeat(count, (i) => `FT.CREATE i${i} PREFIX 1 file:${i}: SCHEMA text TEXT`);
  await engine.repeat(count, (i) => `HSET file:${i}:a text \`hatching mayflies ${i}\``);
  return engine;
}

/** Returns the indexes whose database, name, prefixes or definition `action` has read. */
async function indexesRead(
  engine: SearchEngine,
  action: () => Promise<unknown>,
): Promise<string[]> {
  const read = new Set<string>();
  for (const index of engine.path.searches.all) {
    const own = { ...index } as SearchIndex;
    for (const property of ["database", "name", "prefixes", "definition"] as const) {
      const get = () => {
        read.add(own.name);
        return own[property];
      };
      Object.defineProperty(index, property, { get, configurable: true });
    }
  }
  await action();
  return [...read];
}

Deno.test("indexes can be created up to the limit, and again in place of dropped ones", async () => {
  const engine = await createEngine(SEARCH_INDEXES_MAX);
  const create = "FT.CREATE new PREFIX 1 file:7: SCHEMA text TEXT";
  assert.equal(await engine.run(create), "-ERR a server can have at most 2048 search indexes");
  assert.equal(await engine.run("FT.ALIASADD last i2047"), "+OK");
  assert.deepEqual(await engine.run("FT.SEARCH last hatch NOCONTENT"), [1, "file:2047:a"]);
  // Dropping most of them compacts the table of definitions.
  await engine.repeat(2000, (i) => `FT.DROPINDEX i${i}`);
  assert.equal(await engine.run(create), "+OK");
  assert.deepEqual(await engine.run("FT.SEARCH new hatch NOCONTENT"), [1, "file:7:a"]);
  assert.deepEqual(await engine.run("FT.SEARCH last hatch NOCONTENT"), [1, "file:2047:a"]);
  const names = await engine.run("FT._LIST") as string[];
  assert.deepEqual([names.length, ...names.slice(0, 3)], [49, "new", "i2047", "i2046"]);
});

Deno.test("a write, a query and a script look only at their own index", async () => {
  const engine = await createEngine();
  const readsByLine = {
    "SET file:x 1": [],
    "HSET file:1000:a text a": [],
    "HSET file:99:b text a": ["i99"],
    "DEL file:1000:a": [],
    "FT.SEARCH i5 mayflies": ["i5"],
    "EVAL `return redis.call('HSET', KEYS[1], 'text', 'a')` 1 file:6:a": ["i6"],
  };
  for (const [line, names] of Object.entries(readsByLine)) {
    assert.deepEqual(await indexesRead(engine, () => engine.run(line)), names, line);
  }
});

Deno.test("FT.CREATE decodes no other index's definition", async () => {
  const engine = await createEngine();
  const parsed = await countCalls(JSON, "parse", () => engine.run("FT.CREATE new SCHEMA t TAG"));
  assert.equal(parsed, 1);
});

Deno.test("one scan of the keys fills all indexes, as after a restart", async () => {
  const engine = await createEngine();
  engine.path.searches.reset(-1);
  const scans = await countCalls(Store.prototype, "scanInSteps", async () => {
    for (let i = 0; i < COUNT; i++) {
      assert.deepEqual(await engine.run(`FT.SEARCH i${i} * NOCONTENT`), [1, `file:${i}:a`]);
    }
  });
  assert.equal(scans, 1);
});

Deno.test("background work serves clients between indexes, and leaves idle indexes alone", async () => {
  const engine = await createEngine();
  const { searches } = engine.path;
  const pendingCount = () => searches.all.filter((index) => index.dictionary.hasNewTerms).length;
  const pendingAtPauses: number[] = [];
  const host = {
    store: searches.store,
    source: searches.source,
    graphStorage: null,
    nowMs: () => 0,
    graphVectorsMin: () => 0,
    current: (index: SearchIndex) => index,
    pause: () => Promise.resolve(void pendingAtPauses.push(pendingCount())),
  };
  await maintain(host, searches.all);
  assert.ok(pendingAtPauses[0] >= COUNT - 1);
  assert.equal(pendingCount(), 0);
  assert.deepEqual(await indexesRead(engine, () => maintain(host, searches.all)), []);
});
