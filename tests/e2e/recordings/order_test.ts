// suite: long
// Recordings of tests whose equal requests create different objects.
import assert from "node:assert/strict";
import { type MockModel, sendJson } from "../../support/proxy/mock_model.ts";
import type { ProxyClient } from "../../support/proxy/proxy_client.ts";
import { RecordingRuns } from "../../support/proxy/recording_runs.ts";

/** Answers each turn with all inputs of its conversation. */
function serveConversations(model: MockModel): void {
  const inputs = new Map<string, string[]>();
  model.behave = (call) => {
    const { conversation, input } = call.json;
    if (conversation === undefined) return sendJson(call, { id: `conv_${call.number}` });
    const all = inputs.getOrInsert(conversation, []);
    all.push(input);
    sendJson(call, { id: `resp_${call.number}`, text: all.join("+") });
  };
}

/** Returns a suite with one conversation for each list of inputs. It gives their last answers. */
function conversations(tests: string[][], isNamed = false) {
  return async (proxy: ProxyClient): Promise<string[]> => {
    const texts: string[] = [];
    for (const inputs of tests) {
      const headers = isNamed ? { "x-sample": inputs[0] } : {};
      const { id } = JSON.parse((await proxy.post("/v1/conversations", {}, headers)).text);
      let answer;
      for (const input of inputs) {
        const { text } = await proxy.post("/v1/responses", { conversation: id, input }, headers);
        answer = JSON.parse(text);
      }
      texts.push(answer.text ?? answer.error.message);
    }
    return texts;
  };
}

const CATS = ["cats", "more", "more"];
const DOGS = ["dogs", "more"];

Deno.test("tests that depend on their order are reported, and X-Sample frees them", async () => {
  await using runs = await RecordingRuns.start();
  serveConversations(runs.model);
  const { log } = await runs.run("record", conversations([CATS, DOGS]));
  assert.deepEqual(
    new Set(log.match(/equal requests to .*? get/g)),
    new Set([
      "equal requests to POST /v1/conversations get",
    ]),
  );
  const alone = await runs.run("replay", conversations([["dogs"]]), { exitCode: 1 });
  assert.match(alone.result[0], /may have got another test's ID.* X-Sample/);

  assert.doesNotMatch((await runs.run("record", conversations([CATS, DOGS], true))).log, /WARN/);
  const reversed = await runs.run("replay", conversations([DOGS, CATS], true));
  assert.deepEqual(reversed.result, ["dogs+more", "cats+more+more"]);
});

Deno.test("after one test is recorded again, a full run gives no other test its live ID", async () => {
  await using runs = await RecordingRuns.start();
  serveConversations(runs.model);
  const suite = conversations([CATS, DOGS]);
  const expected = (await runs.run("record", suite)).result;
  for (let i = 0; i < 2; i++) await runs.run("rerecord", conversations([DOGS]));
  assert.deepEqual((await runs.run("record", suite)).result, expected);
  const { result, log } = await runs.run("record", suite);
  assert.deepEqual(result, expected);
  assert.match(log, /7 replayed, 0 recorded/);
});

Deno.test("a new turn in a replayed conversation is reported", async () => {
  await using runs = await RecordingRuns.start();
  serveConversations(runs.model);
  await runs.run("record", conversations([DOGS]));
  const edited = conversations([["dogs", "less"]]);
  const { result, log } = await runs.run("record", edited);
  assert.deepEqual(result, ["dogs+more+less"]);
  assert.match(log, /continued from .*post-v1-conversations.*: run the test with --proxy-rerecord/);
  assert.deepEqual((await runs.run("rerecord", edited)).result, ["dogs+less"]);
});

Deno.test("uploads replay in any order, and their sessions need no password", async () => {
  await using runs = await RecordingRuns.start();
  runs.model.behave = (call) => {
    const { url, number, method, body } = call;
    if (method === "GET") return sendJson(call, "deleted", 403);
    if (url !== "/upload") return sendJson(call, { name: `files/f${number}`, content: `${body}` });
    const session = `${runs.model.url}/upload?upload_id=u${number}`;
    sendJson(call, {}, 200, { "x-goog-upload-url": session });
  };
  const password = { "x-mayfly-password": "s3cret" };
  const suite = (...contents: string[]) => async (proxy: ProxyClient) => {
    for (const body of contents) {
      const headers = { ...password, "x-goog-upload-command": "start" };
      const url = (await proxy.post("/upload", {}, headers)).headers.get("x-goog-upload-url")!;
      const file = await (await fetch(url, { method: "POST", body })).json();
      assert.equal(file.content, body);
      // Gemini's status for a deleted file is kept, since the key has just been accepted.
      const deleted = await fetch(`${proxy.url}/${file.name}`, { headers: password });
      assert.deepEqual([deleted.status, await deleted.json()], [403, "deleted"]);
    }
    assert.equal((await proxy.post("/upload?upload_id=u0", {})).status, 401);
  };
  const options = { flags: ["--proxy-password", "s3cret"] };
  const { log } = await runs.run("record", suite("left", "right"), options);
  assert.doesNotMatch(log.split("stopping")[1], /WARN/);
  await runs.run("replay", suite("right", "left"), options);
});

Deno.test("an equal request shares a 403 that is being recorded", async () => {
  await using runs = await RecordingRuns.start();
  await runs.run("record", async (proxy) => {
    runs.model.behave = (call) => sendJson(call, { id: "file-1" });
    await proxy.post("/v1/files", {});
    runs.model.behave = ({ response }) => response.writeHead(403).write("no ");
    const first = await proxy.open("/v1/responses", { input: "file-1" });
    const second = await proxy.open("/v1/responses", { input: "file-1" });
    runs.model.calls[1].response.end("such file");
    assert.deepEqual([await first.text(), await second.text()], ["no such file", "no such file"]);
  });
  assert.equal(runs.pathsWith("no such file").length, 1);
});
