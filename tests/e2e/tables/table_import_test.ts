// `mayfly import` of one Parquet file: its keys, flags, checks and summary.
import assert from "node:assert/strict";
import { connect, plain } from "../../support/clients/resp_client.ts";
import {
  hashesOf,
  ids,
  imports,
  USER_KEY,
  writeParquet,
} from "../../support/data/parquet_files.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask } from "../../support/servers/node_group.ts";
import { sharedServer } from "../../support/servers/shared_server.ts";
import { runHere } from "../../support/servers/tool_run.ts";

const USERS = {
  id: [1n, 2n],
  score: [0.1, null],
  city: ["Łódź", null],
  active: [true, false],
  seen: [new Date(1500), new Date(-250)],
};

Deno.test("import sets a table's columns, and leaves other fields alone", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  await ask(server, "HSET", "user:2", "city", "old", "clicks", "7");
  const path = writeParquet(folder, "users.parquet", { ...USERS, __index_level_0__: [5n, 9n] });
  const summary = await imports(0, server, path, ...USER_KEY);
  assert.deepEqual(await hashesOf(server), {
    "user:1": { score: "0.1", city: "Łódź", active: "1", seen: "1.5" },
    "user:2": { score: "nan", active: "0", seen: "-0.25", clicks: "7" },
  });
  assert.equal(
    summary.replace(/ in [\d.]+ s/, ""),
    `${path}: 2 rows stored
  score   float64, 1 null
  city    string, 1 null
  active  bool, 0 nulls
  seen    timestamp[ms, UTC], 0 nulls
  the first key is "user:1"
`,
  );
});

Deno.test("import takes --columns, --replace and --db, and a key of several columns", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  const path = writeParquet(folder, "users", USERS);
  const flags = ["--key", "{{u:{id}}}:{active}", "--db", "3"];
  await imports(0, server, path, ...flags, "--columns", "city, id", "--columns", "id");
  assert.deepEqual(await hashesOf(server, 3), {
    "{u:1}:1": { city: "Łódź", id: "1" },
    "{u:2}:0": { id: "2" },
  });
  await imports(0, server, path, ...flags, "--columns", "city", "--replace");
  assert.deepEqual(await hashesOf(server, 3), { "{u:1}:1": { city: "Łódź" } });
  assert.deepEqual(await hashesOf(server), {});
});

Deno.test("import sets --ttl, and says when rows expire without it", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  const path = writeParquet(folder, "users.parquet", USERS);
  const summary = await imports(0, server, path, ...USER_KEY, "--ttl", "2h");
  assert.match(summary, /the rows expire in 7200 s\n$/);
  assert.ok(Number(await ask(server, "TTL", "user:2")) > 7100);
  const unasked = /2 of 2 sampled rows will expire although no --ttl was given/;
  assert.match(await imports(0, server, path, ...USER_KEY), unasked);
  assert.doesNotMatch(await imports(0, server, path, ...USER_KEY, "--replace"), /expire/);
  assert.equal(await ask(server, "TTL", "user:2"), -1);
  await ask(server, "CONFIG", "SET", "default-ttl", "600");
  assert.match(await imports(0, server, path, "--key", "new:{id}"), unasked);
});

Deno.test("import keeps to --rate, and shows its progress", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  const path = writeParquet(folder, "t.parquet", { id: ids(0, 600), n: ids(0, 600) });
  const run = await runHere("import", path, ...USER_KEY, "--rate", "1000", "-p", `${server.port}`);
  assert.deepEqual([run.code, run.warnings], [0, []]);
  assert.ok(Number(/600 rows stored in ([\d.]+) s/.exec(run.stdout)![1]) >= 0.55, run.stdout);
  assert.ok(run.shown.some((line) => /^\d+ %, \d+ keys/.test(line)), `${run.shown}`);
  assert.equal(run.shown.at(-1), "");
  assert.match(`${await ask(server, "INFO", "commandstats")}`, /cmdstat_hsetrows:calls=30,/);
});

Deno.test("import refuses a bad key or column before its first write", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  const many = ids(0, 40_000);
  const cases = [
    [
      { id: [1n, null], n: [1n, 2n] },
      [],
      /column "id" is null in row 2 of .*t\.parq/,
    ],
    [
      { id: [...many, 7n], n: [...many, 0n] },
      [],
      /key "user:7" in row 40001 .* repeated.*--latest/,
    ],
    [{ id: [1.5], n: [1n] }, [], /column "id" has the type float64/],
    [{ id: ["x".repeat(40_000)], n: [1n] }, [], /is longer than 32768 bytes/],
    [{ id: [1n] }, [], /has no columns besides those of the key/],
    [{ ID: [1n], n: [1n] }, [], /has no column "id"\. Its columns are "ID" \(int64\), "n"/],
    [USERS, ["--columns", "town"], /has no column "town"/],
    [USERS, ["--latest", "time"], /has no column "time"/],
  ] as const;
  for (const [columns, flags, message] of cases) {
    const path = writeParquet(folder, "t.parquet", columns as never);
    assert.match(await imports(1, server, path, ...USER_KEY, ...flags), message);
  }
  assert.equal(await ask(server, "DBSIZE"), 0);
});

Deno.test("import without --key lists the columns and shows an example", async () => {
  using folder = new DataDirectory();
  const path = writeParquet(folder, "t/part-0", { score: [1.5], n: [1n], user_id: ["a"] });
  for (const source of [path, `${folder.path}/t`]) {
    assert.match(
      await imports(2, { port: 1 }, source),
      /--key 'user:\{user_id\}'\. Its columns are "score" \(float64\), "n" \(int64\), "user_id"/,
    );
  }
});

Deno.test("import refuses flags that do not apply to its source", async () => {
  using folder = new DataDirectory();
  const path = writeParquet(folder, "t.parquet", USERS);
  const dump = `${folder.path}/dump.rdb`;
  Deno.writeTextFileSync(dump, "REDIS0011");
  const cases = [
    [[path, ...USER_KEY, "--match", "*"], /--match does not apply to Parquet/],
    [[path, ...USER_KEY, "--skip", "existing"], /--skip does not apply/],
    [[path, ...USER_KEY, "--follow"], /--follow does not apply/],
    [[path, ...USER_KEY, "--verify", "--ttl-tolerance", "5"], /--ttl-tolerance does not apply/],
    [[path, ...USER_KEY, "--verify", "--prune", "--force"], /cannot be used with/],
    [[path, ...USER_KEY, "--verify", "--ttl", "5"], /cannot be used with/],
    [[path, ...USER_KEY, "--prune"], /needs --replace, which deletes the fields that others/],
    [[path, "--key", "{id}:user", "--replace", "--prune"], /fixed prefix/],
    [[path, "--key", "{{{id}}}", "--replace", "--prune"], /fixed prefix/],
    [[path, "--key", "id"], /must name a column in braces/],
    [[path, "--key", "user:{id"], /unpaired \{/],
    [[dump, "--ttl", "5"], /--ttl applies only to Parquet/],
    [["redis://127.0.0.1:1", ...USER_KEY], /--key applies only to Parquet/],
  ] as const;
  for (const [args, message] of cases) {
    assert.match(await imports(2, { port: 1 }, ...args), message);
  }
});

Deno.test("a row of nulls that stores no field is not counted as stored", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  const columns = { id: ids(0, 3), n: [1n, null, null], text: [null, "a", null] };
  assert.match(
    await imports(0, server, writeParquet(folder, "t.parquet", columns), ...USER_KEY),
    /: 2 rows stored[^]*1 row had only nulls, and stored no field/,
  );
  assert.equal(await ask(server, "DBSIZE"), 2);
  const withFloats = writeParquet(folder, "t.parquet", { ...columns, x: [1.5, null, null] });
  assert.match(await imports(0, server, withFloats, ...USER_KEY), /: 3 rows stored/);
  assert.equal(await ask(server, "DBSIZE"), 3);
});

Deno.test("--latest keeps each key's row with the greatest value", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  const big = 2n ** 60n;
  const columns = {
    id: [1n, 2n, 1n, 3n, 2n, 3n, 1n, 4n, 4n],
    at: [big, null, big + 1n, 5n, -3n, 5n, 9n, -10n, null],
    loss: [0.5, 2, -Infinity, NaN, 1, -1, 0.25, 0, 1],
    day: ["b", "a", "a", "é", "ab", "z", "", "x", "y"],
    row: ids(0, 9),
  };
  const path = writeParquet(folder, "t.parquet", columns, { rowGroupSize: 4 });
  const rowsBy = async (column: string): Promise<unknown> => {
    await imports(0, server, path, ...USER_KEY, "--latest", column);
    await imports(0, server, path, ...USER_KEY, "--latest", column, "--verify");
    return await ask(
      server,
      "HROWS",
      "4",
      "user:1",
      "user:2",
      "user:3",
      "user:4",
      "FIELDS",
      "1",
      "row",
    );
  };
  assert.deepEqual(await rowsBy("at"), ["2", "4", "5", "7"]);
  assert.deepEqual(await rowsBy("loss"), ["0", "1", "5", "8"]);
  assert.deepEqual(await rowsBy("day"), ["0", "4", "3", "8"]);
  assert.match(
    await imports(0, server, path, ...USER_KEY, "--latest", "at"),
    /4 rows stored[^]*--latest left out 5 rows\n {2}1 key had several latest rows/,
  );
});

Deno.test("--latest refuses two entities with one key", async () => {
  using folder = new DataDirectory();
  const columns = { a: [...ids(100, 2100), 1n, 12n], b: [...ids(100, 2100), 23n, 3n] };
  const path = writeParquet(folder, "t.parquet", { ...columns, at: ids(0, 2002) });
  for (const flags of [[], ["--latest", "at"], ["--latest", "at", "--force"]]) {
    assert.match(
      await imports(1, { port: 1 }, path, "--key", "k:{a}{b}", ...flags),
      /key "k:123" in row 2002 .* an earlier row with other values/,
    );
  }
});

Deno.test("--latest needs a flag for a tie between files, unless a later row ends it", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  const args = [folder.path, "--key", "user:{id}:{shop}", "--latest", "at"];
  const write = (run: string, at: bigint[]): string =>
    writeParquet(folder, run, { id: [1n, 1n], shop: ["x", "x"], at, run: [run, run] });
  write("a", [4n, 5n]);
  write("b", [5n, 5n]);
  assert.match(await imports(1, server, ...args), /"user:1:x" .* in .*\/a and in .*\/b: .*ties/);
  assert.deepEqual(await hashesOf(server), {});
  await imports(0, server, ...args, "--force");
  assert.deepEqual(await hashesOf(server), { "user:1:x": { at: "5", run: "b" } });
  await imports(0, server, ...args, "--verify");
  write("c", [6n, 6n]);
  await imports(0, server, ...args);
});

Deno.test("--verify names each cell that differs, and writes nothing", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  const path = writeParquet(folder, "users.parquet", USERS);
  const verify = (code: number): Promise<string> =>
    imports(code, server, path, ...USER_KEY, "--verify");
  assert.match(await verify(1), /2 different: the row is missing: "user:1", "user:2"/);
  assert.equal(await ask(server, "DBSIZE"), 0);
  const changes = [
    ["HSET user:1 score 0.2", '"score" differs: "user:1"'],
    ["HSET user:1 score 0.10000001", '"score" differs: "user:1"'],
    ["HDEL user:2 score", '"score" differs: "user:2"'],
    ["HSET user:2 city x", '"city" differs: "user:2"'],
    ["HDEL user:1 city", '"city" differs: "user:1"'],
    ["HSET user:1 seen 1.6", '"seen" differs: "user:1"'],
  ];
  for (const [change, difference] of changes) {
    await imports(0, server, path, ...USER_KEY);
    await ask(server, "HSET", "user:1", "other", "1");
    assert.match(await verify(0), /2 of 2 rows equal/);
    await ask(server, ...change.split(" "));
    const text = await verify(1);
    assert.match(text, /1 of 2 rows equal[^]*found 1 difference$/);
    assert.ok(text.includes(difference), text);
  }
});

Deno.test("import sends calls of about 1 MiB, also when the values' sizes jump", async () => {
  using folder = new DataDirectory();
  await using server = await sharedServer({ workers: 2 });
  const texts = ids(0, 1000).map((id) => id < 900 ? "x" : `${id}`.padEnd(60_000));
  const path = writeParquet(folder, "t.parquet", { id: ids(0, 1000), text: texts });
  await imports(0, server, path, ...USER_KEY);
  const calls = /cmdstat_hsetrows:calls=(\d+)/.exec(
    `${await ask(server, "INFO", "commandstats")}`,
  )!;
  assert.ok(Number(calls[1]) >= 4 && Number(calls[1]) <= 12, calls[0]);
  using client = await connect(server.port);
  const stored = await client.pipeline(ids(0, 1000).map((id) => ["HGET", `user:${id}`, "text"]));
  assert.deepEqual(stored.map(plain), texts);
});
