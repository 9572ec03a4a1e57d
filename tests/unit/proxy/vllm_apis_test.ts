// The forms of vLLM's embeddings and transcripts, and the requests and answers that must not hit.
import assert from "node:assert/strict";
import { TRANSCRIPT } from "../../../src/proxy/apis/answer_shapes.ts";
import { readShaped } from "../../../src/proxy/policy/shape_check.ts";
import { VersionSimulation } from "../../support/proxy/simulation/version_simulation.ts";

const CHAT = "/v1/chat/completions";
const EMBEDDINGS = "/v1/embeddings";
const PHOTO = [{ role: "user", content: [{ type: "image_url", image_url: { url: "data:," } }] }];
const REPLAY = { "cache-control": "only-if-cached" };

function events(...all: unknown[]): string {
  return all.map((each) => `data: ${each === "[DONE]" ? each : JSON.stringify(each)}\n\n`).join("");
}

Deno.test("an embedding of messages hits, and is checked like other vectors", async () => {
  using s = new VersionSimulation(EMBEDDINGS);
  s.answerWith(() => ({ id: "embd", data: [{ index: 0, embedding: [s.model.weights, 0.5] }] }));
  const embed = (): Promise<string> => s.post({ model: "m", messages: PHOTO });
  assert.deepEqual([await embed(), await embed()], ["miss 1", "hit 1"]);
  s.model.weights = 9;
  await s.skip(48);
  assert.deepEqual([await embed(), await embed()], ["miss 9", "hit 9"]);
  assert.ok(s.log.some((line) => line.includes("in doubt")));
});

Deno.test("a faulty embedding of messages is not stored", async () => {
  const notANumber = new Uint8Array(Float32Array.of(1, NaN).buffer).toBase64();
  for (const vectors of [[], [[0, 0]], [[1, 1], [1, null]], [notANumber]]) {
    using s = new VersionSimulation(EMBEDDINGS);
    s.answerWith(() => ({ data: vectors.map((embedding, index) => ({ index, embedding })) }));
    const format = vectors[0] === notANumber ? "base64" : "float";
    await s.post({ model: "m", messages: PHOTO, encoding_format: format });
    assert.equal(s.store.values.size, 0, `${vectors}`);
  }
});

Deno.test("a request for raw bytes is sent once, unchanged", async () => {
  using s = new VersionSimulation(EMBEDDINGS);
  const requests = s.answerWith<object>(() => "bytes");
  for (const format of ["bytes", "bytes_only"]) {
    for (const inputs of [{ input: ["a", "b", "a"] }, { messages: PHOTO }]) {
      const request = { model: "m", encoding_format: format, ...inputs };
      assert.equal(await s.post(request), "bypass");
      assert.deepEqual([requests.splice(0), s.last.text], [[request], "bytes"]);
    }
  }
});

Deno.test("a streamed transcript is stored only if each of its segments has finished", () => {
  const chunk = (content: string, reason?: string, object = "transcription.chunk"): object => ({
    object,
    choices: [{ delta: { content }, finish_reason: reason }],
  });
  const read = (...all: unknown[]): unknown => {
    const headers: [string, string][] = [["content-type", "text/event-stream"]];
    const head = { status: 200, headers, lengthBytes: Infinity, isCloseDelimited: false };
    return readShaped(TRANSCRIPT, head, new TextEncoder().encode(events(...all)), "");
  };
  const first = [chunk("Good"), chunk("", "stop")];
  const usage = { object: "transcription.chunk", choices: [], usage: { total_tokens: 7 } };
  assert.deepEqual(read(...first, chunk(" day", "length"), usage, "[DONE]"), {
    ...usage,
    text: "Good day",
  });
  assert.equal(Object(read(chunk("Hi", "stop", "translation.chunk"), "[DONE]")).text, "Hi");
  assert.equal(read(chunk(" ", "stop"), "[DONE]"), "incomplete");
  const broken = [
    first,
    ["[DONE]"],
    [...first, chunk("day"), "[DONE]"],
    [chunk("", "abort"), ...first, "[DONE]"],
    [...first, { error: { message: "lost" } }, "[DONE]"],
    [...first, "[DONE]", chunk("", "stop")],
    [...first, chunk("Hi", "stop", "own.chunk"), "[DONE]"],
  ];
  for (const all of broken) assert.equal(read(...all), "stream", JSON.stringify(all));
});

Deno.test("a model that searches the web is stateful", async () => {
  using s = new VersionSimulation(CHAT);
  const cases = [
    [{ model: "openai/gpt-4o:online" }, "bypass 1"],
    [{ model: "openai/gpt-oss:online:free" }, "bypass 1"],
    [{ models: ["a/b", "a/c:online"] }, "bypass 1"],
    [{ model: "a/online:online-7b", models: ["a/b", null] }, "miss 1"],
  ] as const;
  for (const [fields, outcome] of cases) {
    assert.equal(await s.post({ ...s.requestFor("a"), ...fields }), outcome);
  }
});

Deno.test("chat audio does not hit after its ID has expired", async () => {
  for (const isStream of [false, true]) {
    for (const flags of [[], ["--proxy-ttl", "0"]]) {
      using s = new VersionSimulation(CHAT, undefined, ...flags);
      let validS: number | null = 60;
      s.answerWith(() => {
        const atS = validS === null ? 0 : Math.floor(Date.now() / 1000) + validS;
        const audio = { id: "audio_1", data: "A".repeat(10_000), expires_at: atS };
        if (!isStream) return { choices: [{ message: { audio }, finish_reason: "stop" }] };
        return events({ choices: [{ delta: { audio }, finish_reason: "stop" }] }, "[DONE]");
      });
      if (isStream) s.headers = [["content-type", "text/event-stream"]];
      await s.expect("a", "miss");
      await s.wait(58);
      await s.expect("a", "hit");
      await s.wait(2);
      if (flags.length > 0) await s.expect("a", "hit", REPLAY);
      validS = -1;
      await s.expect("a", "miss");
      await s.expect("b", "miss");
      await s.expect("b", flags.length > 0 ? "hit" : "error", REPLAY);
      validS = null;
      await s.expect("a", "miss");
      await s.expect("a", "hit");
    }
  }
});

Deno.test("the log does not advise ignoring a field of vLLM that shapes or separates answers", async () => {
  for (const name of ["cache_salt", "chat_template_kwargs", "embed_dtype", "run_id"]) {
    using s = new VersionSimulation(CHAT);
    for (const value of "abcd") await s.post({ ...s.requestFor("a"), [name]: value });
    const [line] = s.log.filter((each) => each.includes(name));
    assert.equal(line.includes("--proxy-ignore-field"), name === "run_id", line);
  }
});
