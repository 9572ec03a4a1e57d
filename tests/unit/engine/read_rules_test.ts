// suite: long
// What follows a miss under a cache rule: the refresh of a stale key, and leases that nobody uses.
import assert from "node:assert/strict";
import { COMMANDS } from "../../../src/commands/table.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { HttpPath } from "../../support/engine/http_path.ts";
import { ParkingClient } from "../../support/engine/parking_client.ts";
import { ReplayedPath } from "../../support/engine/replayed_path.ts";
import { creationOf, sampleCall } from "../../support/data/sample_calls.ts";
import { checkInvariants } from "../../support/store/store_invariants.ts";

const RULES = "llm:* soft-ttl=1m max-age=1h pool:* soft-ttl=1m coalesce=5s pooled=yes";

function createServer() {
  const flags = ["--cache-rule", RULES, "--maxmemory", "32mb"];
  const logged = new ReplayedPath(flags, 2 ** 22);
  const { engine, clock } = logged.path,
    [holder, other] = [2, 3].map((id) => new ParkingClient(engine, id));
  /** Runs `create`, lets its key become stale, and gives the holder its miss. */
  const miss = async (create: string, read: string) => {
    await other.run(`DEL ${create.split(" ")[1]}`);
    await other.run(create);
    clock.advance(61_000);
    assert.notEqual(await holder.run(read), await other.run(read));
  };
  const assertRecovered = () => {
    checkInvariants(engine.store);
    assert.ok(logged.replayed(1, clock.nowMs) === logged.state, "the recovered data differs");
  };
  return { clock, logged, holder, other, miss, assertRecovered };
}

Deno.test("the first write after a soft-ttl miss starts from an absent key, also after a restart", async () => {
  const { holder, other, miss, assertRecovered } = createServer();
  await miss("SET llm:a old", "GET llm:a");
  assert.deepEqual(
    [await holder.run("SET llm:a new NX"), await other.run("GET llm:a")],
    ["OK", "new"],
  );
  assert.equal(await other.run("TTL llm:a"), "3600");
  await miss("SET llm:b old", "GETEX llm:b EX 500");
  assert.equal(await holder.run("APPEND llm:b new"), "3");
  await miss('JSON.SET llm:c $ {"old":1}', "JSON.GET llm:c");
  assert.equal(await holder.run('JSON.SET llm:c $ {"new":1} NX'), "OK");
  await miss("HSET llm:d status failed error timeout", "HGETALL llm:d");
  await holder.run("HSET llm:d status done");
  await holder.run("HSET llm:d answer 42");
  assert.equal(await other.run("HGETALL llm:d"), "status done answer 42");
  await miss("HSET llm:e old 1", "HGETALL llm:e");
  for (const line of ["MULTI", "HSET llm:e a 1", "HSET llm:e b 2", "EXEC"]) await holder.run(line);
  assert.equal(await other.run("HGETALL llm:e"), "a 1 b 2");
  await miss("SET llm:f 41", "GET llm:f");
  await holder.send(["EVAL", "return redis.call('INCR', KEYS[1])", "1", "llm:f"]);
  assert.equal(await other.run("GET llm:f"), "1");
  assertRecovered();
});

Deno.test("a write that depends on the stale value changes that value", async () => {
  const { clock, logged, holder, other, miss, assertRecovered } = createServer();
  const readAndIncrement = (read: string) =>
    holder.send(["EVAL", `redis.call('GET', '${read}') redis.call('INCR', 'llm:n')`, "0"]);
  await miss("SET llm:n 10", "GET llm:n");
  await readAndIncrement("llm:n");
  assert.equal(await other.run("GET llm:n"), "11");
  await miss("SET llm:n 10", "GET llm:n");
  await readAndIncrement("llm:other");
  assert.equal(await other.run("GET llm:n"), "1");
  for (const start of [["WATCH llm:h", "MULTI"], ["MULTI", "HLEN llm:h"]]) {
    await miss("HSET llm:h old 1", "HGETALL llm:h");
    for (const line of [...start, "HSET llm:h new 2", "EXEC"]) await holder.run(line);
    assert.equal(await other.run("HGETALL llm:h"), "old 1 new 2");
  }
  await miss("SET llm:a old", "GET llm:a");
  for (const line of ["DELIFEQ llm:a wrong", "DELEX llm:a IFEQ wrong"]) await holder.run(line);
  assert.equal(await holder.run("SET llm:a new IFEQ old"), "OK");
  const http = new HttpPath({ path: logged.path });
  clock.advance(61_000);
  assert.equal((await http.request("/v1/keys/llm:a")).status, 404);
  const headers = { "if-match": (await http.request("/v1/keys/llm:a")).headers.get("etag")! };
  assert.ok((await http.request("/v1/keys/llm:a", { method: "PUT", body: "newer", headers })).ok);
  assertRecovered();
});

Deno.test("a write that fails or stores nothing leaves the stale value, and a deletion does not", async () => {
  const { holder, other, miss, assertRecovered } = createServer();
  await miss("SET llm:a old", "GET llm:a");
  for (
    const line of ["SET llm:a new BAD", "SET llm:a new XX", "EXPIRE llm:a 5", "GETDEL llm:a x"]
  ) {
    await holder.run(line);
    assert.equal(await other.run("GET llm:a"), "old", line);
  }
  assert.equal(await holder.run("SETNX llm:a new"), "1");
  await miss("SET llm:b old", "GET llm:b");
  assert.notEqual(await holder.run("GETDEL llm:b"), "old");
  assert.equal(await other.run("EXISTS llm:b"), "0");
  assertRecovered();
});

Deno.test("the key stays for other clients, after their write, and after the lease", async () => {
  const { clock, holder, other, miss } = createServer();
  await miss("HSET llm:a old 1", "HGETALL llm:a");
  await other.run("HSET llm:a theirs 2");
  await holder.run("HSET llm:a ours 3");
  assert.equal(await other.run("HLEN llm:a"), "3");
  await miss("SET llm:b old", "GET llm:b");
  assert.equal(await other.run("SETNX llm:b new"), "0");
  clock.advance(10_001);
  assert.equal(await holder.run("SETNX llm:b new"), "0");
});

Deno.test("with a pool or HTTP, the refresh may arrive over another connection", async () => {
  const { clock, logged, other, miss } = createServer(), http = new HttpPath({ path: logged.path });
  await miss("SET pool:a old", "GET pool:a");
  assert.equal(await other.run("SETNX pool:a new"), "1");
  await other.run("SET llm:a old");
  clock.advance(61_000);
  assert.equal((await http.request("/v1/keys/llm:a")).status, 404);
  assert.equal(await other.run("SETNX llm:a theirs"), "0");
  const put = { method: "PUT", body: "new", headers: { "if-none-match": "*" } };
  assert.ok((await http.request("/v1/keys/llm:a", put)).ok);
  assert.equal(await other.run("GET llm:a"), "new");
});

Deno.test("every write replies after a soft-ttl miss as it does for an absent key", async () => {
  const { logged, holder, other, miss, assertRecovered } = createServer();
  // DEL and UNLINK count the key that they remove.
  const writes = COMMANDS.all.filter((each) =>
    each.isWrite && each.keys.length > 0 && !each.has("blocking") && !each.deletesKeys
  );
  for (const command of writes) {
    const replies: string[] = [], sample = sampleCall(command);
    const words = sample.map((word, i) => typeof word === "string" ? word : `llm:${i}`);
    const keys = sample.flatMap((word, i) => typeof word === "string" ? [] : [{ ...word, i }]);
    const [{ i: written }] = command.keys[0].flags.startsWith("RO") ? keys.slice(-1) : keys;
    if (keys.length === 1 && command.keys[0].flags.startsWith("RO")) continue;
    for (const isStale of [true, false]) {
      await other.send(["DEL", ...keys.map(({ i }) => words[i])]);
      if (isStale) await miss(`SET llm:${written} old`, `GET llm:${written}`);
      for (const { key, i } of keys.filter(({ i }) => i !== written)) {
        for (const creation of creationOf(key, words[i])) await other.send(creation);
      }
      replies.push(new TextDecoder().decode(await holder.send(words)));
      logged.write();
    }
    assert.equal(replies[0], replies[1], words.join(" "));
  }
  // The first commands' keys have expired by now, and a recovery does not load such keys.
  for (let i = 0; i < 16; i++) await other.run(`EXPIRE llm:${i} 1 GT`);
  logged.write();
  assertRecovered();
});

Deno.test("a hot key is coalesced after more unused misses than the lease table holds", async () => {
  const path = new EnginePath(null, ["--cache-rule", "llm:* coalesce=10m"]), { engine } = path;
  const [holder, early, late] = [2, 3, 4].map((id) => new ParkingClient(engine, id));
  await holder.run("GET llm:early");
  const reads = [early.run("GET llm:early")];
  for (let i = 0; i < 200_000; i += 100) {
    path.replies(Array.from({ length: 100 }, (_, j) => `GET llm:${i + j}\r\n`).join(""));
  }
  await holder.run("GET llm:late");
  reads.push(late.run("GET llm:late"));
  assert.deepEqual([early.session.isWaiting, late.session.isWaiting], [true, true]);
  assert.match(await holder.run("GETLEASE other"), /^lease /);
  await holder.run("MSET llm:early 1 llm:late 2");
  assert.deepEqual(await Promise.all(reads), ["1", "2"]);
});
