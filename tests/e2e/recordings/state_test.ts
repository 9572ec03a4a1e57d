// suite: long
// Recordings of a provider that keeps state: conversations, followed URLs and deleted uploads.
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { type MockModel, sendJson } from "../../support/proxy/mock_model.ts";
import { CHAT, chat, type ProxyClient } from "../../support/proxy/proxy_client.ts";
import { RecordingRuns } from "../../support/proxy/recording_runs.ts";
import { CACHED_TURNS, GEMINI_PATH } from "../../support/proxy/tool_turns.ts";
import { ROOT } from "../../support/servers/serve_task.ts";

const RESPONSES = "/v1/responses";
const BATCH = "/v1/messages/batches/b1";
const GO_ON = { conversation: "conv_1", input: "Go on" };

/** Sends a request several times, and returns its answers. */
async function repeated(proxy: ProxyClient, path: string, body: object, count: number) {
  const texts: string[] = [];
  while (texts.length < count) texts.push((await proxy.post(path, body)).text);
  return texts.join(" ");
}

Deno.test("a request that changes state gets its own answer, even beside an equal one", async () => {
  await using runs = await RecordingRuns.start();
  runs.model.behave = (call) => sendJson(call, call.number);
  const suite = async (proxy: ProxyClient) => {
    const turns = await repeated(proxy, RESPONSES, GO_ON, 2);
    const image = await repeated(proxy, "/v1/images/generations", { background: "opaque" }, 2);
    const jobs = await Promise.all([1, 2].map(() => proxy.post(RESPONSES, { background: true })));
    return [turns, image, jobs.map(({ text }) => text).sort().join(" ")];
  };
  for (const mode of ["record", "replay"] as const) {
    assert.deepEqual((await runs.run(mode, suite)).result, ["1 2", "3 3", "4 5"]);
  }
});

Deno.test("a folder of 76a9a8f replays, and its answer is the first of a conversation", async () => {
  await using runs = await RecordingRuns.start();
  cpSync(`${ROOT}tests/fixtures/recordings-76a9a8f`, runs.dir, { recursive: true });
  const released = runs.paths();
  const turn = async (proxy: ProxyClient, id: string) =>
    (await proxy.post(GEMINI_PATH, CACHED_TURNS[GEMINI_PATH](id, id))).text;
  const { log } = await runs.run("replay", async (proxy) => {
    assert.deepEqual([await turn(proxy, "call_b"), await turn(proxy, "call_a")], ["3", "2"]);
    assert.match(await turn(proxy, "call_c"), /^[23]$/);
    assert.equal(await repeated(proxy, RESPONSES, GO_ON, 2), "1 1");
    const batch = await (await fetch(proxy.url + BATCH)).json();
    assert.equal(batch.results_url, `${proxy.url}${BATCH}/results`);
  }, { upstream: "https://provider.example" });
  assert.match(log, /post-v1-responses\S+ was repeated, although its request changes state/);

  runs.model.behave = (call) => sendJson(call, 10 + call.number);
  for (const mode of ["record", "replay"] as const) {
    const { result } = await runs.run(mode, (proxy) => repeated(proxy, RESPONSES, GO_ON, 3));
    assert.equal(result, "1 11 12");
  }
  assert.deepEqual(runs.paths().filter((path) => released.includes(path)), released);
});

Deno.test("followed URLs lead to the proxy, wherever it and its upstream are", async () => {
  await using runs = await RecordingRuns.start();
  const base = `${runs.model.url}/hidden`;
  const results = `${base}${BATCH}/results`;
  runs.model.behave = (call) => {
    const body = JSON.stringify({ results_url: results });
    if (call.url.endsWith("/elsewhere")) return sendJson(call, { results_url: "http://[::1]:1/a" });
    if (call.url.endsWith("/upload")) {
      return sendJson(call, {}, 200, { "x-goog-upload-url": `${base}/upload?upload_id=1&key=k` });
    }
    const headers = { "content-type": "application/json", "content-length": body.length };
    call.response.writeHead(200, headers).write(body.slice(0, 20));
    setTimeout(() => call.response.end(body.slice(20)), 400);
  };
  const suite = async (proxy: ProxyClient) => {
    const origin = proxy.url.replace("127.0.0.1", "localhost");
    const batch = await (await fetch(`${origin}/p${BATCH}`)).json();
    assert.equal(batch.results_url, `${origin}/p${BATCH}/results`);
    assert.deepEqual(await (await fetch(batch.results_url)).json(), { results_url: results });
    assert.equal(JSON.parse((await proxy.post(`/p${CHAT}`, chat("a"))).text).results_url, results);
    const upload = (await proxy.post("/p/upload", {})).headers.get("x-goog-upload-url")!;
    assert.ok(upload.startsWith(`${proxy.url}/p/upload?upload_id=1`), upload);
    assert.match((await proxy.post("/p/elsewhere", {})).text, /\[::1\]:1/);
  };
  for (const [mode, url] of [["record", base], ["replay", "http://127.0.0.1:1"]] as const) {
    const { log } = await runs.run(mode, suite, { upstream: `/p=${url}` });
    assert.match(
      log,
      /POST \/p\/elsewhere has a URL in results_url that leads to http:\/\/\[::1\]:1,/,
    );
    assert.equal(new Set(log.match(/the answer to .* has a URL/g)).size, 1, log);
  }
  assert.deepEqual([runs.pathsWith("hidden").length, runs.pathsWith("key=k")], [2, []]);
});

Deno.test("a stream of JSON values is not held back for its URLs", async () => {
  await using runs = await RecordingRuns.start();
  runs.model.behave = ({ response }) =>
    response.writeHead(200, { "content-type": "application/json" }).write('{"step":1}\n');
  await runs.run("record", async (proxy) => {
    const reader = (await proxy.open("/api/pull", {})).body!.getReader();
    assert.equal(new TextDecoder().decode((await reader.read()).value), '{"step":1}\n');
    runs.model.calls[0].response.end('{"step":2}\n');
    while (!(await reader.read()).done);
  });
  assert.equal(runs.pathsWith('step\\":2').length, 1);
});

/** Serves uploads in two steps, as Gemini does, and answers about a deleted file with `status`. */
function serveUploads(model: MockModel, status: number): void {
  const live = new Set<string>();
  model.behave = (call) => {
    const { url, number, method, json } = call;
    if (url === "/upload") {
      live.add(`u${number}`);
      return sendJson(call, {}, 200, {
        "x-goog-upload-url": `${model.url}/put?upload_id=u${number}`,
      });
    }
    if (url.startsWith("/put")) {
      if (!live.delete(url.split("=")[1])) return sendJson(call, {}, 404);
      live.add(`files/f${number}`);
      return sendJson(call, { file: { name: `files/f${number}` } });
    }
    if (method === "DELETE") return sendJson(call, live.delete(url.slice(1)));
    sendJson(call, number, json.file === undefined || live.has(json.file) ? 200 : status);
  };
}

/** A test that uploads a file, asks about it and deletes it. It returns the question's status. */
function uploadTest(question: string): (proxy: ProxyClient) => Promise<number> {
  return async (proxy) => {
    const url = (await proxy.post("/upload", {})).headers.get("x-goog-upload-url")!;
    const { file } = await (await fetch(url, { method: "POST", body: "A wing." })).json();
    const { status } = await proxy.post(CHAT, chat(question, { file: file.name }));
    await (await fetch(`${proxy.url}/${file.name}`, { method: "DELETE" })).text();
    return status;
  };
}

for (const status of [404, 403]) {
  Deno.test(`after a ${status} for a deleted upload, the log names all files to delete`, async () => {
    await using runs = await RecordingRuns.start();
    serveUploads(runs.model, status);
    const first = await runs.run("record", uploadTest("Summarize it"));
    assert.doesNotMatch(first.log, /WARN/);
    const { result, log } = await runs.run("record", uploadTest("Shorten it"));
    assert.equal(result, status);
    const advice = /--proxy-rerecord, or delete (.*)/.exec(log)![1];
    for (const path of advice.split(", ")) Deno.removeSync(path);
    assert.equal((await runs.run("record", uploadTest("Shorten it"))).result, 200);
  });
}

Deno.test("if an equal request has used up an ID, the log advises X-Sample", async () => {
  await using runs = await RecordingRuns.start();
  runs.model.behave = (call) => sendJson(call, { id: "resp_1" }, call.number === 1 ? 200 : 404);
  const { log } = await runs.run("record", async (proxy) => {
    await repeated(proxy, RESPONSES, { input: "a" }, 2);
    await (await fetch(`${proxy.url}${RESPONSES}/resp_1`)).text();
  });
  assert.match(log, /resp_1 got status 404 .* as X-Sample, .* delete .*get-v1.*, .*post-v1/);
});

Deno.test("--proxy-rerecord replaces the files of one test, and keeps the others", async () => {
  await using runs = await RecordingRuns.start();
  serveUploads(runs.model, 404);
  await runs.run("record", async (proxy) => {
    await uploadTest("Summarize it")(proxy);
    await repeated(proxy, "/jobs", {}, 3);
    for (const prompt of ["shared", "failing", "other"]) await proxy.post(CHAT, chat(prompt));
  });
  const before = runs.paths();
  const suite = async (proxy: ProxyClient) => [
    await uploadTest("Shorten it")(proxy),
    await repeated(proxy, "/jobs", {}, 2),
    await repeated(proxy, CHAT, chat("shared"), 2),
  ];
  const { result, log } = await runs.run("rerecord", async (proxy) => {
    const answers = await suite(proxy);
    runs.model.behave = (call) => sendJson(call, {}, 503);
    assert.equal((await proxy.post(CHAT, chat("failing"))).status, 503);
    return answers;
  });
  assert.deepEqual(result, [200, "15 16", "17 17"]);
  const replaced = before.filter((path) => !runs.paths().includes(path));
  assert.deepEqual([...log.matchAll(/replaced: (.*)/g)].map(([, path]) => path).sort(), replaced);
  assert.match(log, /whole suite once with --proxy-record\n.*1 not recorded, 6 replaced files/);
  assert.doesNotMatch(log, /unused/);
  await runs.run("replay", async (proxy) => {
    assert.deepEqual(await suite(proxy), result);
    assert.equal((await proxy.post("/jobs", {})).text, "16");
    assert.equal((await proxy.post(CHAT, chat("failing"))).text, "9");
    assert.equal((await proxy.post(CHAT, chat("other"))).text, "10");
  });
});

Deno.test("--proxy-rerecord keeps a file whose answer is the same", async () => {
  await using runs = await RecordingRuns.start();
  runs.model.behave = (call) => sendJson(call, "same");
  const suite = (proxy: ProxyClient) => repeated(proxy, "/jobs", {}, 2);
  await runs.run("record", suite);
  const before = runs.paths();
  assert.match((await runs.run("rerecord", suite)).log, /2 recorded, 0 not recorded, 0 replaced/);
  assert.deepEqual([runs.paths(), runs.model.callCount], [before, 4]);
});
