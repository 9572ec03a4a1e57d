// suite: long
// LangGraph, RedisVL, LiteLLM and Feast against a real server, with the recipes of docs/ai-libraries.md. No test
// reaches a model or any other host.
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { needsPlatform, pythonWith } from "../../support/needs.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { sharedServer } from "../../support/servers/shared_server.ts";

const PAGE = new URL("../../../docs/ai-libraries.md", import.meta.url);
const SCRIPT = fileURLToPath(new URL("ai_libraries.py", import.meta.url));

/** Debian does not have these, so `--require-programs` does not insist on them. */
function needsLibrary(name: string) {
  return needsPlatform(pythonWith(name) !== null, `the Python module ${name} (see .ci/run)`);
}

for (const library of ["redisvl", "litellm", "feast"]) {
  Deno.test(`${library} runs unchanged`, { ...needsLibrary(library) }, async () => {
    await using server = await sharedServer({ workers: 2 });
    const { code, stdout, stderr } = await new Deno.Command(pythonWith(library)!, {
      args: ["-B", SCRIPT, library, String(server.port)],
    }).output();
    const decoder = new TextDecoder(), output = decoder.decode(stdout) + decoder.decode(stderr);
    // LiteLLM's logging threads may still print after the last line of the script.
    assert.ok(code === 0 && output.includes("all passed\n"), `exit code ${code}\n${output}`);
  });
}

Deno.test("LangGraph's saver and store run unchanged", async () => {
  await using server = await sharedServer({ workers: 2 });
  using client = await connect(server.port);
  const [, recipe] = /^```js\n(.*?)^```$/ms.exec(Deno.readTextFileSync(PAGE))!;
  const { openMemory } = await import(`data:text/javascript,${encodeURIComponent(recipe)}`);
  const embed = (
    text: string,
  ) => [text.includes("tea") ? 1 : 0, text.includes("bike") ? 1 : 0, 0.1];
  const embeddings = { embedDocuments: (texts: string[]) => Promise.resolve(texts.map(embed)) };
  const { checkpointer, store } = await openMemory(
    `redis://127.0.0.1:${server.port}`,
    embeddings,
    3,
  );

  const thread = (id: string) => ({ configurable: { thread_id: id, checkpoint_ns: "" } });
  for (const id of ["thread-1", "thread-2"]) {
    for (let step = 1, config = thread(id); step <= 3; step++) {
      const checkpoint = {
        ...{ v: 4, id: `c${step}`, ts: new Date(step * 1000).toISOString(), versions_seen: {} },
        ...{ channel_values: { note: `${id} ${step}` }, channel_versions: { note: step } },
      };
      config = await checkpointer.put(
        config,
        checkpoint,
        { source: "loop", step, parents: {} },
        { note: step },
      );
      await checkpointer.putWrites(config, [["note", "pending"]], "task");
    }
  }
  const { checkpoint, pendingWrites } = await checkpointer.getTuple(thread("thread-1"));
  assert.deepEqual(
    [checkpoint.channel_values, pendingWrites],
    [{ note: "thread-1 3" }, [[
      "task",
      "note",
      "pending",
    ]]],
  );
  const history = async (id: string) =>
    (await Array.fromAsync<{ checkpoint: { id: string } }>(checkpointer.list(thread(id)))).map((
      each,
    ) => each.checkpoint.id);
  assert.deepEqual(await history("thread-2"), ["c3", "c2", "c1"]);
  const keys = plain(await client.command("KEYS", "checkpoint:*")) as string[];
  assert.equal(keys.length, 6);
  for (const key of keys) assert.ok(Number(await client.command("TTL", key)) > 0, key);
  await checkpointer.deleteThread("thread-2");
  assert.deepEqual([await history("thread-2"), (await history("thread-1")).length], [[], 3]);

  await store.put(["memories", "u1"], "drink", { text: "likes tea" });
  await store.put(["memories", "u1"], "travel", { text: "rides a bike" });
  await store.put(["memories", "u2"], "drink", { text: "likes water" });
  assert.deepEqual((await store.get(["memories", "u2"], "drink")).value, { text: "likes water" });
  assert.equal((await store.search(["memories", "u1"])).length, 2);
  assert.equal(
    (await store.search(["memories", "u1"], { query: "a bike", limit: 1 }))[0].key,
    "travel",
  );
  await store.delete(["memories", "u1"], "drink");
  assert.equal(await store.get(["memories", "u1"], "drink"), null);
  await Promise.all([checkpointer.end(), store.close()]);
});
