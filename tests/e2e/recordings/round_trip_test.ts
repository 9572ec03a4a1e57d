// One server records a run, and another replays it without the model.
import assert from "node:assert/strict";
import { sendJson } from "../../support/proxy/mock_model.ts";
import { CHAT, chat } from "../../support/proxy/proxy_client.ts";
import { RecordingRuns } from "../../support/proxy/recording_runs.ts";

const SECRET = "SECRET-123456789";
const HEADERS = { authorization: `Bearer ${SECRET}` };
const STREAM = chat("a", { stream: true, temperature: 1 });

Deno.test("a recorded run masks credentials, warns of a suspect, and replays", async () => {
  await using runs = await RecordingRuns.start();
  const options = { flags: ["--workers", "1"] };
  const { result, log } = await runs.run("record", async (proxy) => {
    const { text } = await proxy.post(CHAT, STREAM, HEADERS);
    await proxy.post("/login", { db_passphrase: "SECRET", note: "sk-suspect-but-only-words" });
    runs.model.behave = (call) => sendJson(call, SECRET);
    await proxy.post("/echo", {}, HEADERS);
    return text;
  }, options);
  assert.deepEqual(runs.pathsWith("SECRET"), []);
  assert.ok(log.includes(`${runs.pathsWith("suspect")[0]} seems to hold a credential`), log);
  assert.equal(log.match(/SECRET|seems to hold/g)?.length, 1, log);
  assert.match(result, /\[DONE\]/);
  await runs.run("replay", async (proxy) => {
    assert.equal((await proxy.post(CHAT, STREAM)).text, result);
  }, options);
});
