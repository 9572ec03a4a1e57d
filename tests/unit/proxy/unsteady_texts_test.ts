// suite: long
// Texts that vary at temperature 0, through the whole proxy: noise alone grants them no warranty.
import assert from "node:assert/strict";
import {
  CHAT,
  inputs,
  type Kind,
  LETTER,
  LISTED,
  type Reply,
  RERANK,
  ROWS,
  STREAM,
  Traffic,
  weightsOf,
} from "../../support/proxy/simulation/warranty_traffic.ts";

const ALL: string[] = inputs(0, 60);
const [FIRST, SECOND] = ALL;
const FILLER: string = " and so on".repeat(25);

/** Returns chat answers with this text before the part that varies. */
function chatWith(startOf: (input: string, weights: number) => string): Kind {
  return {
    ...CHAT,
    answerOf([{ input, weights, ending }], model) {
      const content = `${startOf(input, weights)} ${ending}`;
      return { model, choices: [{ message: { content }, finish_reason: "stop" }] };
    },
  };
}

/** Returns traffic whose model has never repeated a whole text, and whose entries have each hit. */
async function unsteady(kind: Kind, ...flags: string[]): Promise<Traffic> {
  const t = new Traffic(kind, 1, "--proxy-audit-share", "0", ...flags);
  t.noise = 1;
  await t.job(ALL);
  await t.job(ALL);
  return t;
}

function hitCountOf(replies: readonly Reply[]): number {
  return replies.filter(({ cache }) => cache === "hit").length;
}

function doubtLinesOf({ log }: Traffic): string[] {
  return log.filter((line) => line.includes("has not repeated a cached answer"));
}

for (const kind of [CHAT, STREAM, LISTED]) {
  Deno.test(`a model of ${kind.name} that never repeats itself gets no hits after a minute`, async () => {
    using t = await unsteady(kind);
    await t.pause(61);
    assert.equal(hitCountOf(await t.job([FIRST, FIRST])), 1);
    assert.equal(hitCountOf(await t.job(ALL.slice(1))), 0);
    assert.deepEqual(t.log.filter((line) => line.includes("retired")), []);
  });
}

Deno.test("texts that vary only after 200 characters get a warranty, and a swap gets none", async () => {
  using t = await unsteady(chatWith((input, weights) => `${input} <${weights}>${FILLER}`));
  await t.pause(61);
  // The first finds the noise and has no other opening to go by. Two more end its doubt.
  assert.equal(hitCountOf(await t.job(ALL)), ALL.length - 3);
  t.model.weights = 2;
  await t.pause(61);
  assert.deepEqual(weightsOf(await t.job(ALL.slice(3))), [2]);
});

Deno.test("an opening that answers share does not hide a swap, even if two programs take turns", async () => {
  const openingOf = (input: string): string => `${Number(input.slice(1)) % 2}${FILLER}`;
  using t = await unsteady(chatWith((input, weights) => `${openingOf(input)}${input}<${weights}>`));
  await t.pause(61);
  await t.job([FIRST, SECOND]);
  await t.pause(61);
  await t.job(ALL.slice(2, 4));
  t.model.weights = 2;
  assert.deepEqual(weightsOf(await t.job(ALL.slice(4))), [2]);
});

Deno.test("a model that varies in a fifth of its texts still saves most calls", async () => {
  using t = new Traffic(CHAT);
  const all = inputs(0, 500);
  t.noise = 0.2;
  await t.job(all);
  await t.job(all);
  await t.pause(400);
  t.delayMs = 300;
  await t.stream(all, 100, 10);
  assert.ok(t.sentCount <= 200, `${t.sentCount} of 1000`);
  assert.deepEqual(t.log.filter((line) => line.includes("retired")), []);
});

for (
  const [kind, isUnsteady, matchCount] of [
    [LETTER, true, 32],
    [LETTER, false, 1],
    [CHAT, true, 1],
    [RERANK, true, 1],
    [ROWS, true, 1],
  ] as const
) {
  const model: string = isUnsteady ? "an unsteady" : "an exact";
  Deno.test(`${model} model renews the warranty of ${kind.name} with ${matchCount} calls`, async () => {
    using t = await Traffic.warm(kind, ALL, "--proxy-audit-share", "0");
    t.random = () => t.below(1000) / 1000;
    await t.pause(61);
    t.noise = Number(isUnsteady);
    await t.job([FIRST]);
    await t.pause(1);
    t.noise = 0;
    await t.job(ALL.slice(1), 1);
    // The warranty that this job has got ends while its hits go on.
    for (let second = 0; second < 55; second++) {
      await t.pause(1);
      assert.equal((await t.ask([ALL.at(-1)!])).cache, "hit");
    }
    await t.pause(7);
    await t.job(ALL.slice(1).reverse(), 1);
    assert.equal(t.sentCount, matchCount);
  });
}

Deno.test("a miss in a doubt names its reason in Cache-Status and INFO", async () => {
  using t = await unsteady(CHAT);
  const statuses: string[] = [];
  // The last entry is younger than the doubt.
  for (const input of [FIRST, SECOND, SECOND]) {
    await t.pause(61);
    await t.ask([input]);
    statuses.push(t.last.cacheStatus.replace(/; key=.*/, ""));
  }
  const doubted = "mayfly; fwd=miss; stored; detail=doubt";
  assert.deepEqual(statuses, ["mayfly; fwd=miss; stored", doubted, doubted]);
  assert.match(await t.info(), /reason="doubt",.*choose an age.*MODELVERSION/);
});

Deno.test("a check after the end of a doubt is an ordinary one", async () => {
  using t = await unsteady(chatWith((input) => `${input}${FILLER}`));
  await t.pause(61);
  await t.job(ALL);
  await t.pause(61);
  assert.equal((await t.ask([ALL[9]])).cache, "miss");
  assert.doesNotMatch(t.last.cacheStatus, /doubt/);
});

Deno.test("the log reports a model's doubts at most once an hour, and no match", async () => {
  using t = await Traffic.warm(CHAT, ALL);
  await t.pause(61);
  await t.job(ALL);
  assert.deepEqual(doubtLinesOf(t), []);
  t.noise = 1;
  t.random = () => t.below(1000) / 1000;
  for (const [pauseS, lineCount] of [[61, 1], [61, 1], [7200, 2]]) {
    await t.pause(pauseS);
    await t.job(ALL.slice(0, 3));
    assert.equal(doubtLinesOf(t).length, lineCount);
  }
  assert.match(doubtLinesOf(t)[0], /^the model "m" at http:\/\/model\.invalid/);
});
