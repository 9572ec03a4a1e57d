// suite: long
// A suite that passes directly passes while it is recorded, and in replay with the provider
// stopped. The suites use the real SDKs, against simulated providers that keep state.
import assert from "node:assert/strict";
import { needsPlatform, pythonWith } from "../../support/needs.ts";
import { StatefulProviders } from "../../support/proxy/agents/stateful_providers.ts";
import type { BaseUrls, Outcomes } from "../../support/proxy/agents/suite_messages.ts";
import { SuiteProcess } from "../../support/proxy/agents/suite_process.ts";
import { ProxyClient } from "../../support/proxy/proxy_client.ts";
import { startServer } from "../../support/servers/server.ts";

/** The number of each SDK's scenarios, so that none is left out unnoticed. */
const JAVASCRIPT_SDKS = {
  "openai": 14,
  "@anthropic-ai/sdk": 11,
  "@google/genai": 9,
  "langchain": 25,
  "ai": 27,
};
const PYTHON_SDKS = { "openai": 14, "anthropic": 9, "google.genai": 9 };

Deno.test("agents with JavaScript's SDKs pass directly, recorded and replayed", async (t) => {
  await using suites = SuiteProcess.javaScript();
  for (const [sdk, count] of Object.entries(JAVASCRIPT_SDKS)) await checkSdk(t, suites, sdk, count);
});

for (const [sdk, count] of Object.entries(PYTHON_SDKS)) {
  const python = pythonWith(sdk);
  Deno.test(`agents with Python's ${sdk} pass directly, recorded and replayed`, {
    ...needsPlatform(python !== null, `the Python module ${sdk} (see .ci/run)`),
  }, async (t) => {
    await using suites = SuiteProcess.python(python!);
    await checkSdk(t, suites, sdk, count);
  });
}

async function checkSdk(t: Deno.TestContext, suites: SuiteProcess, sdk: string, count: number) {
  const runAgents = (urls: BaseUrls) => suites.run({ sdk, group: "agents", urls });
  await t.step(`${sdk} passes directly`, async () => {
    using providers = new StatefulProviders();
    assertPassed(await runAgents(providers.urls), count);
  });

  using providers = new StatefulProviders();
  await using cleanup = new AsyncDisposableStack();
  const dir = cleanup.adopt(Deno.makeTempDirSync(), (dir) => Deno.remove(dir, { recursive: true }));
  const recorded = await throughProxy(providers, ["--proxy-record", dir], runAgents);
  await t.step(`${sdk} passes while it is recorded, and leaves no gap`, () => {
    assertPassed(recorded.outcomes, count);
    assert.match(recorded.log, / 0 not recorded/);
    assert.equal(recorded.exitCode, 0, recorded.log);
  });

  providers.stop();
  // A listener keeps the first proxy's port, so a replay gets another and cannot lead back to it.
  providers.refuseOn(recorded.port);
  await t.step(`${sdk} gets the same answers in replay, without the provider`, async () => {
    const replayed = await throughProxy(providers, ["--proxy-replay", dir], runAgents);
    assert.deepEqual(providers.refused, []);
    assertPassed(replayed.outcomes, count);
    assert.deepEqual(replayed.outcomes, recorded.outcomes);
    assert.match(replayed.log, / 0 misses, 0 unused files/);
    assert.equal(replayed.exitCode, 0, replayed.log);
  });

  await t.step(`${sdk} does not retry a miss, and shows its explanation`, async () => {
    const runMisses = (urls: BaseUrls) => suites.run({ sdk, group: "misses", urls });
    const missed = await throughProxy(providers, ["--proxy-replay", dir], runMisses);
    const outcomes = Object.entries(missed.outcomes);
    const unexplained = outcomes.filter(([, { error }]) =>
      !error?.includes("no recording of POST")
    );
    assert.deepEqual(unexplained, []);
    // Each scenario has missed, so with this total none has sent a second request.
    assert.match(missed.log, new RegExp(` 0 replayed, ${outcomes.length} misses`));
    assert.equal(missed.exitCode, 1, missed.log);
  });
}

/** Runs a suite on a new server, which has a path prefix for each provider, and stops that. */
async function throughProxy(
  providers: StatefulProviders,
  flags: string[],
  suite: (urls: BaseUrls) => Promise<Outcomes>,
) {
  const routes = Object.entries(providers.urls)
    .flatMap(([api, url]) => ["--proxy", `/${api}=${url}`]);
  await using server = await startServer({
    workers: 2,
    flags: [...routes, "--proxy-port", "0", ...flags],
  });
  const { url, port } = await ProxyClient.of(server);
  const outcomes = await suite({
    openai: `${url}/openai`,
    anthropic: `${url}/anthropic`,
    gemini: `${url}/gemini`,
  });
  const exitCode = await server.stop();
  return { outcomes, port, exitCode, log: server.output().stderr };
}

function assertPassed(outcomes: Outcomes, count: number): void {
  const failures = Object.entries(outcomes).filter(([, { texts }]) => texts === undefined);
  assert.deepEqual(failures.map(([title, { error }]) => `${title}: ${error}`), []);
  assert.equal(Object.keys(outcomes).length, count);
}
