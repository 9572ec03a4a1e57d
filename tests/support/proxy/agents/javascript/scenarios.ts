// The tests of an agent, written once for all JavaScript SDKs. Each returns the texts it received.
// Their titles are in their prompts, so they share no request and can run concurrently.
import assert from "node:assert/strict";
import { type AgentClient, type Jobs, STEPS_MAX } from "./agent_client.ts";

export type Scenario = (title: string) => Promise<string[]>;
type Feature<Name extends keyof AgentClient> = NonNullable<AgentClient[Name]>;

const MODES = [["whole", false], ["streamed", true]] as const;

/** Returns the scenarios for which a client has the features. */
export function agentScenarios(client: AgentClient): Record<string, Scenario> {
  const { ask, runTools, converse, jobs, upload, startBatch } = client;
  const all: Record<string, Scenario> = {};
  for (const [mode, isStreamed] of MODES) {
    if (runTools) all[`tool loop, ${mode}`] = (title) => toolLoop(runTools, title, isStreamed);
    if (converse) all[`conversation, ${mode}`] = (title) => story(converse, title, isStreamed);
    if (ask) all[`rate limit, ${mode}`] = (title) => secondAttempt(ask(title, isStreamed));
    if (jobs && (jobs.canStream || !isStreamed)) {
      all[`background jobs, ${mode}`] = (title) => equalJobs(jobs, title, isStreamed);
    }
  }
  if (ask && client.hasOverloadEvents) all["overload, streamed"] = (title) => overload(ask, title);
  if (upload) all["uploads"] = (title) => uploads(upload, title);
  if (startBatch) all["batch"] = (title) => batch(startBatch, title);
  return all;
}

/** Returns scenarios that ask one question each. */
export function missScenarios({ ask }: AgentClient): Record<string, Scenario> {
  if (!ask) return {};
  return Object.fromEntries(MODES.map(([mode, isStreamed]) => [
    `miss, ${mode}`,
    async (title: string) => [await ask(title, isStreamed)],
  ]));
}

async function toolLoop(runTools: Feature<"runTools">, title: string, isStreamed: boolean) {
  const text = await runTools(title, isStreamed);
  assert.match(text, /rain in Oslo.*rain in Rome.*rain in Lima/);
  return [text];
}

/** The fourth message is retried after a 429, which must not shift the answer of the fifth. */
async function story(converse: Feature<"converse">, title: string, isStreamed: boolean) {
  const say = await converse(title, isStreamed);
  const limited = `${title}: rate limit`;
  const texts: string[] = [];
  for (const message of [title, "Go on", "Go on", limited, limited]) {
    const text = await say(message);
    texts.push(text);
    assert.match(text, new RegExp(`^Turn ${texts.length},`));
  }
  return texts;
}

async function secondAttempt(answer: Promise<string>) {
  const text = await answer;
  assert.match(text, /^Turn 1, attempt 2:/);
  return [text];
}

/** No SDK repeats a stream that has begun, so the application does. */
function overload(ask: Feature<"ask">, title: string) {
  return secondAttempt(
    ask(title, true).catch((error) => {
      assert.match(error.message, /Overloaded/);
      return ask(title, true);
    }),
  );
}

async function equalJobs(jobs: Jobs, title: string, isStreamed: boolean) {
  const first = await jobs.start(title, isStreamed);
  await jobs.cancel(first);
  const second = await jobs.start(title, isStreamed);
  assert.notEqual(second, first, "the second job is the first");
  const polls = [await jobs.poll(second), await jobs.poll(second), await jobs.poll(first)];
  assert.deepEqual(polls.map(({ status }) => status), ["in_progress", "completed", "cancelled"]);
  assert.match(polls[1].text, /^Turn 1, attempt 2:/);
  return [first, second, polls[1].text];
}

/** The files have one name and size, so Gemini's two uploads start with equal requests. */
async function uploads(upload: Feature<"upload">, title: string) {
  const first = await upload("notes.txt", "apples");
  const second = await upload("notes.txt", "lemons");
  const texts = [await first.ask(title, false), await second.ask(title, true)];
  assert.match(texts[0], /apples/);
  assert.match(texts[1], /lemons/);
  if (first.storage) {
    await first.storage.describe();
    await first.storage.remove();
    await assert.rejects(first.storage.describe(), /was not found/);
  }
  return texts;
}

async function batch(startBatch: Feature<"startBatch">, title: string) {
  const { hasEnded, results } = await startBatch([`${title}: apples`, `${title}: lemons`]);
  for (let polls = 1; !await hasEnded(); polls++) assert.ok(polls < STEPS_MAX, "it does not end");
  const texts = await results();
  assert.deepEqual(texts.map((text) => /apples|lemons/.exec(text)?.[0]), ["apples", "lemons"]);
  return texts;
}
