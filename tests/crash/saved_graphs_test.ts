// suite: long
// Graph files of real servers: kills, shutdowns, corruption, and the commands that drop an index.
import assert from "node:assert/strict";
import { gunzipSync } from "node:zlib";
import { type Argument, connect, plain } from "../support/clients/resp_client.ts";
import { bytesOf, syntheticVectors } from "../support/data/synthetic_vectors.ts";
import { until } from "../support/polling.ts";
import { DataDirectory } from "../support/servers/data_directory.ts";
import { type RunningServer, startServer } from "../support/servers/server.ts";

const FIELD = "VECTOR HNSW 6 TYPE FLOAT32 DIM 16 DISTANCE_METRIC L2";
const vectorOf = syntheticVectors("diffuse", 16);

class Site implements AsyncDisposable {
  readonly directory = new DataDirectory();
  server!: RunningServer;

  async start(...flags: string[]): Promise<void> {
    const own = [...this.directory.flags("interval"), "--search-graph-min-vectors", "100"];
    this.server = await startServer({ workers: 2, flags: [...own, ...flags] });
  }

  /** The paths of the graph files. */
  get files(): string[] {
    const { path } = this.directory;
    return [...Deno.readDirSync(path)].map(({ name }) => `${path}/${name}`)
      .filter((name) => name.endsWith(".mfg"));
  }

  /** Returns the last reply. */
  async run(...commands: (string | Argument[])[]): Promise<unknown[]> {
    using client = await connect(this.server.port);
    const words = commands.map((each) => typeof each === "string" ? each.split(" ") : each);
    const replies = (await client.pipeline(words)).map(plain);
    for (const reply of replies) assert.doesNotMatch(String(reply), /^-/);
    return replies.at(-1) as unknown[];
  }

  async write(prefix: string, from: number, to: number, shift = 0): Promise<void> {
    const keys = Array.from({ length: to - from }, (_, i) => from + i);
    await this.run(...keys.map((i) => ["HSET", prefix + i, "v", bytesOf(vectorOf(i + shift))]));
  }

  /** Waits until all vectors are linked, and compares searches with an exact scan. */
  async check(index = "i"): Promise<void> {
    const search = (i: number, how: string) => {
      const rest = ["NOCONTENT", "SORTBY", "d", "PARAMS", "2", "v", bytesOf(vectorOf(i))];
      return this.run(["FT.SEARCH", index, `*=>[KNN 3 @v $v ${how} AS d]`, ...rest]);
    };
    await search(0, "");
    await until("all vectors are linked", async () => {
      const info = await this.run(`FT.INFO ${index}`);
      return Number(info[info.indexOf("unlinked_vectors") + 1]) === 0;
    });
    for (let i = 0; i < 20; i++) {
      assert.deepEqual(await search(i, ""), await search(i, "HYBRID_POLICY ADHOC_BF"));
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.server?.[Symbol.asyncDispose]();
    this.directory[Symbol.dispose]();
  }
}

Deno.test("a graph is saved when idle, at a shutdown and with a snapshot, and survives kills", async () => {
  await using site = new Site();
  const restart = async (logged: RegExp): Promise<void> => {
    await site.server.kill();
    await site.start();
    await site.server.untilLogged(logged);
    await site.check();
  };
  await site.start();
  await site.write("k", 0, 500);
  await site.run(`FT.CREATE i SCHEMA v ${FIELD}`);
  const path = await until("the file exists", () => site.files[0]);
  await site.write("k", 0, 5, 1000);
  await site.run("DEL k5 k6", "RENAME k7 other", "WAITAOF 1 0 0");
  await restart(/links of 49[0-2] vectors/);
  assert.equal(await site.server.stop(), 0);
  await restart(/links of 498 vectors/);
  await site.write("k", 500, 510);
  await site.check();
  const { size } = Deno.statSync(path);
  await site.run("SAVE");
  await until("the file is replaced", () => Deno.statSync(path).size !== size);
  await restart(/links of 508 vectors/);
  Deno.truncateSync(path, 1000);
  await restart(/is ignored \(it is truncated\)/);
  await until("the file is replaced", () => Deno.statSync(path).size > 1000);
  for (let round = 1; round <= 3; round++) {
    await site.write("k", 0, 100, round * 1000);
    await site.check();
    await site.run("BGSAVE");
    await restart(/links of \d+ vectors/);
  }
});

Deno.test("each vector field of JSON documents has its file, also with several vectors in a key", async () => {
  await using site = new Site();
  await site.start();
  await site.run(
    ...Array.from({ length: 200 }, (_, i) => {
      const [a, b, w] = [0, 200, 400].map((shift) => [...vectorOf(i + shift)]);
      return `JSON.SET k${i} $ ${JSON.stringify({ v: [a, b], w })}`;
    }),
    `FT.CREATE i ON JSON SCHEMA $.v[*] AS v ${FIELD}`,
    `FT.ALTER i SCHEMA ADD $.w AS w ${FIELD}`,
  );
  await site.check();
  assert.equal(await site.server.stop(), 0);
  await site.start();
  await site.server.untilLogged(/links of 400 vectors[^]*links of 200 vectors/);
  await site.check();
});

Deno.test("every way to drop an index removes its file", async () => {
  await using site = new Site();
  await site.start();
  const drops = [
    ["FT.DROPINDEX i"],
    ["FLUSHDB"],
    ["MULTI", "FLUSHALL ASYNC", "EXEC"],
    ["SWAPDB 0 1", "SELECT 1", "EVAL redis.call('FLUSHDB') 0"],
  ];
  for (const commands of drops) {
    await site.write("k", 0, 120);
    await site.run(`FT.CREATE i SCHEMA v ${FIELD}`);
    await until("the file exists", () => site.files.length === 1);
    await site.run(...commands);
    await until(`${commands} removes the file`, () => site.files.length === 0);
  }
  await site.server.kill();
  Deno.writeTextFileSync(`${site.directory.path}/graph-0000002a-0.mfg`, "of another data set");
  await site.start();
  await until("the start removes the file", () => site.files.length === 0);
});

Deno.test("nothing is saved without persistence, or for keys with persist=no", async () => {
  await using site = new Site();
  for (const flags of [["--persistence", "off"], ["--cache-rule", "t* persist=no"]]) {
    assert.deepEqual(site.files, []);
    await site.start(...flags);
    await site.write("k", 0, 300);
    await site.write("t", 300, 420);
    await site.run(`FT.CREATE i SCHEMA v ${FIELD}`, `FT.CREATE t PREFIX 1 t SCHEMA v ${FIELD}`);
    await site.check("i");
    await site.check("t");
    assert.equal(await site.server.stop(), 0);
  }
  const nodeCounts = site.files.map((path) => new Int32Array(Deno.readFileSync(path).buffer)[5]);
  assert.deepEqual(nodeCounts, [300]);
  await site.start();
  await site.check();
});

// Release 0.6.0 wrote the fixture after `write("k", 0, 600)`, FT.CREATE with FIELD, and SAVE.
Deno.test("a graph file of b65f0be restores all its links", async () => {
  await using site = new Site();
  const fixture = new URL("../fixtures/graph-b65f0be/", import.meta.url);
  for (const { name } of Deno.readDirSync(fixture)) {
    const bytes = gunzipSync(Deno.readFileSync(new URL(name, fixture)));
    Deno.writeFileSync(`${site.directory.path}/${name.replace(/\.gz$/, "")}`, bytes);
  }
  await site.start();
  await site.server.untilLogged(/links of \d+ vectors|is ignored/);
  assert.match(site.server.output().stderr, /links of 600 vectors/);
  await site.check();
});
