// Batches for a classifier, whose path may also belong to a route with side effects.
import assert from "node:assert/strict";
import { VERSIONS_KEY } from "../../../src/process/shared_versions.ts";
import { VersionSimulation } from "../../support/proxy/simulation/version_simulation.ts";

function classified(input: readonly string[], fields: object = {}): object {
  const data: object[] = input.map((label) => [{ label, score: 0.5 }]);
  return { id: "infinity-1", model: "m", data, ...fields };
}

/** Returns a proxy that has cached the input `a`. */
async function start(): Promise<VersionSimulation> {
  const s = new VersionSimulation("/classify");
  s.answerWith(({ input }) => classified(input));
  assert.equal(await classify(s, "a"), "miss");
  return s;
}

/** Each letter is an input. */
function classify(s: VersionSimulation, letters: string, headers: object = {}): Promise<string> {
  return s.post({ model: "m", input: [...letters] }, headers);
}

Deno.test("a classifier gets only new inputs, unless its answers have a field of their own", async () => {
  for (const [fields, sent] of [[{}, ["b", "c"]], [{ ticket: null }, ["b", "abc"]]] as const) {
    using s = await start();
    const requests = s.answerWith(({ input }) => classified(input, fields));
    for (const letters of ["ab", "abc"]) await classify(s, letters);
    assert.deepEqual(requests.map(({ input }) => input.join("")), sent);
  }
});

Deno.test("a first answer with no-store or in another shape is relayed, and not stored", async () => {
  for (const answer of [classified(["a"]), { verdict: 1 }]) {
    using s = new VersionSimulation("/classify");
    if ("data" in answer) s.headers = [["cache-control", "no-store"], ...s.headers];
    s.answerWith(() => answer);
    assert.deepEqual([await classify(s, "a"), await classify(s, "a")], ["miss", "miss"]);
    assert.deepEqual(JSON.parse(s.last.text), answer);
  }
});

Deno.test("a route gets whole batches unless an ID or a header identifies a maker", async () => {
  const moderated = (input: string[], id: string): object => ({
    id,
    model: "m",
    results: input.map((text) => ({ text, categories: {}, category_scores: {} })),
  });
  const cases: [path: string, id: string, header: string, sent: string][] = [
    ["/classify", "classify-1", "server", "a,b"],
    ["/classify", "own-1", "server", "a,abb"],
    ["/moderations", "modr-1", "server", "a,b"],
    ["/moderations", "0a".repeat(16), "mistral-correlation-id", "a,b"],
    ["/moderations", "0a".repeat(16), "server", "a,abb"],
  ];
  for (const [path, id, header, sent] of cases) {
    using s = new VersionSimulation(path);
    const answerTo = (input: string[]): object =>
      path === "/classify" ? classified(input, { id }) : moderated(input, id);
    s.headers.push([header, "1"]);
    const requests = s.answerWith(({ input }) => answerTo(input));
    await classify(s, "a");
    await classify(s, "abb");
    assert.deepEqual(JSON.parse(s.last.text), answerTo([..."abb"]));
    assert.equal(await classify(s, "ba"), "hit");
    assert.equal(requests.map(({ input }) => input.join("")).join(), sent, id);
  }
});

Deno.test("an own route's positions count the client's inputs, even while their entries are checked", async () => {
  for (const pauseS of [0, 120]) {
    using s = new VersionSimulation("/classify");
    const requests = s.answerWith(({ input }) =>
      classified(input, { id: "1", ...input.includes("x") && { blocked: [input.indexOf("x")] } })
    );
    await classify(s, "ab");
    await s.wait(pauseS);
    await classify(s, "abx");
    assert.deepEqual([JSON.parse(s.last.text).blocked, requests.length], [[2], 2]);
  }
});

Deno.test("an own route's answer to a whole batch replaces its cached results", async () => {
  using s = new VersionSimulation("/classify");
  for (const [letters, model] of [["a", "old"], ["ab", "new"]]) {
    s.answerWith(({ input }) => classified(input, { id: "1", model }));
    await classify(s, letters);
  }
  assert.equal(await classify(s, "ab"), "hit");
});

Deno.test("a surprise in the answer for some inputs fails, and later batches are sent whole", async () => {
  const surprises: (object | string)[] = [
    classified(["b"], { blocked: [0] }),
    { labels: ["b"] },
    { error: "busy" },
    '{"labels":[',
  ];
  for (const surprise of surprises) {
    using s = await start();
    s.answerWith(() => surprise);
    await classify(s, "ab");
    assert.equal(s.last.status, 502);
    assert.match(s.last.text, /got this batch in parts, and its answers do not all have/);
    const requests = s.answerWith(({ input }) => classified(input));
    for (const letters of ["ab", "ac"]) await classify(s, letters);
    assert.deepEqual(requests.map(({ input }) => input.join("")), ["ab", "ac"]);
  }
});

Deno.test("an error for some inputs names the client's positions, and is not sent again", async () => {
  const invalid = (...positions: number[]): object => ({
    detail: positions.map((at) => ({ loc: ["body", "input", at] })),
  });
  const cases: [status: number, sent: object, received: object][] = [
    [422, invalid(0), invalid(1, 2)],
    [400, { param: "input[0]" }, { param: "input[1]" }],
  ];
  for (const [status, sent, received] of cases) {
    using s = await start();
    const requests = s.answerWith(() => sent, status);
    await classify(s, "abb");
    assert.deepEqual(
      [s.last.status, JSON.parse(s.last.text), requests.length],
      [status, received, 1],
    );
  }
});

Deno.test("results of two models are computed again only on a server without side effects", async () => {
  for (const [id, status, sent] of [["infinity-1", 200, "b,a,ab"], ["own-1", 502, "b,a"]]) {
    using s = await start();
    const requests = s.answerWith(({ input }) =>
      classified(input, { model: `m-${input[0]}`, ...input[0] === "a" && { id } })
    );
    await classify(s, "ab");
    assert.deepEqual(
      [s.last.status, requests.map(({ input }) => input.join("")).join()],
      [status, sent],
    );
  }
});

Deno.test("a classifier's first answer is not stored if the version has changed meanwhile", async () => {
  using s = new VersionSimulation("/classify");
  s.answerWith(() => ({ model: "m", data: [[{ label: "a", score: 1 }]] }));
  s.delayMs = 3000;
  const pending = s.start({ input: ["a"] });
  await s.wait(1);
  await Promise.all([s.declare("2"), pending, s.wait(3)]);
  assert.deepEqual([...s.store.values.keys()].filter((key) => key !== VERSIONS_KEY), []);
});
