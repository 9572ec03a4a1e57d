// suite: long, alone
// The proxy is never worse than a direct connection to a model server with faults.
//
// The same programs run directly and through the proxy, and meet the same faults. A step that
// succeeds directly must succeed through the proxy, with an equal result and no more model calls.
// MAYFLY_SIM_SECONDS adds rounds of new programs until that time has passed.
// The clients and models use paced timers, so that a busy machine adds no timeouts to the plan. The
// proxy keeps real time, so the test runs alone.
import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { seededRandom } from "../../support/data/synthetic_vectors.ts";
import { needs } from "../../support/needs.ts";
import {
  faultPrograms,
  type Outcome,
  type Program,
  ProgramRunner,
  restartPrograms,
  type Step,
} from "../../support/proxy/fault_programs.ts";
import { FaultyModel, LAST_WORD } from "../../support/proxy/faulty_model.ts";
import { paceTimers } from "../../support/proxy/paced_timers.ts";
import { ProxyClient, proxyFlags } from "../../support/proxy/proxy_client.ts";
import { SEED } from "../../support/seed.ts";
import { makeCertificates } from "../../support/servers/certificates.ts";
import { startServer } from "../../support/servers/server.ts";

const RUN_MS_MIN = Number(Deno.env.get("MAYFLY_SIM_SECONDS") ?? 0) * 1000;

/** Returns how a step's answer through the proxy is wrong, or null. */
function wrongAnswer(program: Program, direct: Outcome, proxied: Outcome): string | null {
  const isEmbedding = program.call.endsWith("embeddings");
  const isTruncated = (result: unknown): boolean =>
    result !== undefined && !JSON.stringify(result).includes(LAST_WORD);
  if (!isEmbedding && proxied.results.some(isTruncated)) return "a part passed for the whole";
  if (direct.errors.length > 0 || proxied.errors.length > 0) return null;
  if (isDeepStrictEqual(proxied.results, direct.results)) return null;
  return `returned ${JSON.stringify(proxied.results)}, not ${JSON.stringify(direct.results)}`;
}

/** Returns how a step failed or cost more through the proxy, or null. */
function violation(
  program: Program,
  step: Step,
  direct: Outcome,
  proxied: Outcome,
  followsFailure: boolean,
): string | null {
  const isEmbedding = program.call.endsWith("embeddings");
  if (direct.errors.length > 0) {
    // Nothing is required then, so requests that share a call may share its failure.
    return step.faults.length > 0 ? null : `failed directly without a fault: ${direct.errors[0]}`;
  }
  if (proxied.errors.length > 0) return `failed: ${proxied.errors[0].slice(0, 200)}`;
  if (proxied.inputs > direct.inputs) return `${proxied.inputs} inputs, not ${direct.inputs}`;
  // A batch that shares another's failure needs a second call for the inputs that it waited for.
  // That is a batch of its own step, or one that its client has just given up.
  const concurrent = direct.calls > program.width ? program.width - 1 : 0;
  const callsMax = direct.calls +
    (isEmbedding ? concurrent + (followsFailure ? program.width : 0) : 0);
  return proxied.calls > callsMax ? `${proxied.calls} model calls, not ${direct.calls}` : null;
}

function totals(outcomes: readonly Outcome[][]) {
  const steps = outcomes.flat();
  return {
    programs: outcomes.length,
    steps: steps.length,
    successes: steps.filter(({ errors }) => errors.length === 0).length,
    calls: steps.reduce((sum, { calls }) => sum + calls, 0),
  };
}

/** Runs the rounds over one scheme, and returns the violations. */
async function compare(scheme: "http" | "https", certificates: string): Promise<string[]> {
  const read = (name: string) => Deno.readTextFileSync(`${certificates}/${name}.pem`);
  const tls = scheme === "https" ? { cert: read("cert"), key: read("key") } : null;
  await using directModel = await FaultyModel.start(tls);
  await using proxiedModel = await FaultyModel.start(tls);
  const flags = proxyFlags(proxiedModel.url), env = { DENO_CERT: `${certificates}/ca.pem` };
  await using server = await startServer({ workers: 2, flags, env });
  // The SDKs use HTTP/1.1 in Node and Python. Connections are not reused, because `fetch` would
  // then repeat some requests that are cut.
  using client = Deno.createHttpClient({
    caCerts: [read("ca")],
    http2: false,
    poolMaxIdlePerHost: 0,
  });
  const runners = [
    new ProgramRunner(directModel, directModel.url, client),
    new ProgramRunner(proxiedModel, (await ProxyClient.of(server)).url, client),
  ];

  const schemeIndex = tls === null ? 0 : 1;
  const random = seededRandom(SEED * 2 + schemeIndex), endsAtMs = performance.now() + RUN_MS_MIN;
  const programs: Program[] = [], direct: Outcome[][] = [], proxied: Outcome[][] = [];
  let half = SEED + schemeIndex;
  do {
    const faulty = faultPrograms(random, half++ % 2), restarted = restartPrograms();
    programs.push(...faulty, ...restarted);
    await Promise.all([direct, proxied].map(async (outcomes, i) => {
      outcomes.push(...await runners[i].run(faulty), ...await runners[i].runWithRestart(restarted));
    }));
  } while (performance.now() < endsAtMs);

  const sums = { direct: totals(direct), proxied: totals(proxied) };
  console.log(`seed ${SEED}, ${scheme}: ${JSON.stringify(sums)}`);
  const violations = programs.flatMap((program, p) =>
    program.steps.flatMap((step, s) => {
      const followsFailure = s > 0 && proxied[p][s - 1].errors.length > 0;
      const text = wrongAnswer(program, direct[p][s], proxied[p][s]) ??
        violation(program, step, direct[p][s], proxied[p][s], followsFailure);
      const { call, width, retries, steps } = program;
      const plan = steps.slice(0, s + 1).map(({ name, faults }) => `${name} [${faults}]`).join(" ");
      const how = `${width} at once${retries ? "" : ", no retries"}`;
      const label = `${scheme}, ${call}, ${how}, ${plan}`;
      return text === null ? [] : [`${label}: ${text}`];
    })
  );
  // The comparison would also hold if everything failed directly, or if nothing were cached.
  if (sums.direct.successes < sums.direct.steps / 2) violations.push(`${scheme}: few successes`);
  if (sums.proxied.calls > sums.direct.calls * 0.9) violations.push(`${scheme}: few calls saved`);
  return violations;
}

Deno.test(
  "whatever succeeds directly succeeds through the proxy, with no more model calls",
  needs("openssl"),
  async () => {
    const folder = await Deno.makeTempDir();
    try {
      await makeCertificates(folder);
      using _timers = paceTimers();
      const both = await Promise.all([compare("http", folder), compare("https", folder)]);
      assert.deepEqual(both.flat().sort(), []);
    } finally {
      await Deno.remove(folder, { recursive: true });
    }
  },
);
