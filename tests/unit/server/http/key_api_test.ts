// What the dashboard's key browser reads of each type, through the HTTP routes.
import assert from "node:assert/strict";
import { readGroups, readPage } from "../../../../src/dashboard/page/collection_pages.js";
import { KeyApi } from "../../../../src/dashboard/page/key_api.js";
import { UserAccess } from "../../../../src/dashboard/page/user_access.js";
import { HttpPath } from "../../../support/engine/http_path.ts";

const NAMES = Array.from({ length: 250 }, (_, i) => `name ${i}`);

async function withApi(run: (api: KeyApi, http: HttpPath) => Promise<void>): Promise<void> {
  const http = new HttpPath(), { fetch } = globalThis;
  globalThis.fetch = (path, init) => http.request(String(path), init);
  try {
    await run(new KeyApi(new UserAccess(() => null)), http);
  } finally {
    globalThis.fetch = fetch;
  }
}

Deno.test("the key browser pages through every type without an error reply", () =>
  withApi(async (api, http) => {
    await api.commands([
      ["HSET", "hash", ...NAMES.flatMap((name) => [name, "value"])],
      ["SADD", "set", ...NAMES],
      ["RPUSH", "list", ...NAMES],
      ["ZADD", "zset", ...NAMES.flatMap((name, i) => [i + 0.5, name])],
      ...NAMES.map((name, i) => ["XADD", "stream", `7-${i}`, "kind", name]),
      ["XGROUP", "CREATE", "stream", "workers", "0"],
      ["XREADGROUP", "GROUP", "workers", "ann", "COUNT", 2, "STREAMS", "stream", ">"],
    ]);
    const expected = {
      hash: NAMES.map((name) => [name, "value", Infinity]).sort(),
      set: NAMES.map((name) => [name]).sort(),
      list: NAMES.map((name, i) => [`${i}`, name]),
      zset: NAMES.map((name, i) => [`${i}`, name, `${i + 0.5}`]),
      stream: NAMES.map((name, i) => [`7-${i}`, [["kind", name]]]),
    };
    for (const [key, rows] of Object.entries(expected)) {
      const facts = (await api.read(key))!, pages: unknown[][] = [];
      assert.deepEqual([facts.type, facts.length], [key, 250]);
      assert.ok(facts.memoryBytes > 0 && facts.encoding !== "unknown", key);
      for (let position = undefined; position !== null;) {
        const page = await readPage(api, facts, position, { text: "", column: null, direction: 1 });
        const hashRows = key === "hash" ? page.rows as [{ field: { name: string } }][] : null;
        pages.push(hashRows?.map(([{ field }, ...cells]) => [field.name, ...cells]) ?? page.rows);
        position = page.next;
      }
      assert.deepEqual(pages.map(({ length }) => length), [100, 100, 50], key);
      assert.deepEqual(key === "hash" || key === "set" ? pages.flat().sort() : pages.flat(), rows);
    }
    const [{ name, pending, lag, members }] = await readGroups(api, "stream");
    assert.deepEqual([name, pending, lag, members[0].name], ["workers", 2, 248, "ann"]);
    assert.equal(http.services.metrics.labelled("errors").size, 0);
  }));

Deno.test("the key browser saves a string only if it is unchanged, up to the longest editable one", () =>
  withApi(async (api) => {
    const longest = "x".repeat(262_144);
    await api.commands([["SET", "a", longest], ["SET", "b", `${longest}x`]]);
    assert.equal((await api.read("a"))!.value, longest);
    assert.equal((await api.read("b"))!.isComplete, false);
    await api.write("a", "new", longest);
    await assert.rejects(api.write("a", "newer", longest), /another client has changed/);
    assert.equal((await api.read("a"))!.value, "new");
  }));
