// DEL and UNLINK of many keys: one WAL record, also on a full server and under cache rules.
import assert from "node:assert/strict";
import { command, ReplayedPath } from "../../support/engine/replayed_path.ts";

const KEYS = Array.from({ length: 12_000 }, (_, i) => `item:${i}:${"k".repeat(40)}`);

function store(replayed: ReplayedPath): void {
  assert.equal(replayed.run(command("MSET", ...KEYS.flatMap((key) => [key, "v"]))), "+OK\r\n");
}

/** Deletes KEYS, and checks that this takes one record, which replays to the same state. */
function assertOneRecord(replayed: ReplayedPath, name: string): void {
  const recordsBefore = replayed.recordCount;
  assert.equal(replayed.run(command(name, ...KEYS, KEYS[0], "absent")), `:${KEYS.length}\r\n`);
  assert.equal(replayed.recordCount, recordsBefore + 1);
  assert.equal(replayed.replayed(1), replayed.state);
}

for (const name of ["DEL", "UNLINK", "DELETE"]) {
  Deno.test(`${name} logs one record, although it is larger than a record in the ring`, () => {
    const replayed = new ReplayedPath();
    store(replayed);
    assertOneRecord(replayed, name);
    assert.equal(replayed.run(command("DBSIZE")), ":0\r\n");
  });
}

Deno.test("DEL of many keys succeeds on a full server that cannot evict", () => {
  const replayed = new ReplayedPath(["--maxmemory", "16mb"]);
  store(replayed);
  const filler = "x".repeat(2000);
  let fillers = 0;
  while (replayed.run(command("SET", `filler:${fillers}`, filler)) === "+OK\r\n") fillers++;
  assertOneRecord(replayed, "DEL");
  assert.equal(replayed.run(command("DBSIZE")), `:${fillers}\r\n`);
});

Deno.test("DEL of many keys logs one record under a cache rule", () => {
  const replayed = new ReplayedPath(["--cache-rule", "item:* max-age=1h soft-ttl=1m"]);
  store(replayed);
  assertOneRecord(replayed, "DEL");
});

Deno.test("DBSIZE counts the writes of its own transaction and script", async () => {
  const replayed = new ReplayedPath();
  await replayed.path.engine.scripts.prepare();
  const script = "redis.call('DEL', KEYS[1], KEYS[2]) return redis.call('DBSIZE')";
  const calls = [["MULTI"], ["MSET", "a", 1, "b", 1, "c", 1], ["DBSIZE"], ["EXEC"]];
  assert.match(replayed.run(calls.map((words) => command(...words)).join("")), /:3\r\n$/);
  assert.equal(replayed.run(command("EVAL", script, 2, "a", "b")), ":1\r\n");
  assert.equal(replayed.run(command("SET", "a", 1)), "+OK\r\n");
});
