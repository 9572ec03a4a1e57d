// suite: long
// The alert rules on the metrics of a real server. Each round of traffic counts as one minute.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { EVENT_HEADERS, type ModelCall, sendJson } from "../../support/proxy/mock_model.ts";
import {
  CHAT,
  chat,
  EMBEDDINGS,
  proxySteps,
  received,
  startProxy,
} from "../../support/proxy/proxy_client.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { freePort } from "../../support/servers/free_port.ts";
import { ROOT } from "../../support/servers/serve_task.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";

type Behaviour = (call: ModelCall) => unknown;

const DAY_MS = 86_400_000;
/** Exceeds the longest `for` of the rules. */
const MINUTE_COUNT = 7;
const CHECKS: readonly (readonly [method: string, path: string])[] = [
  ["GET", "/health"],
  ["GET", "/v1/models"],
  ["HEAD", "/"],
  ["OPTIONS", CHAT],
  ["POST", "/api/show?a=b"],
];

const refuseKey: Behaviour = (call) => sendJson(call, {}, 401);

/** Each fault, with the alerts that it causes if all inference has it. */
const FAULTS: readonly (readonly [Behaviour, alerts: readonly string[]])[] = [
  [(call) => sendJson(call, {}, 400), ["UpstreamRefuses"]],
  [refuseKey, ["UpstreamRefuses"]],
  [(call) => sendJson(call, {}, 404), ["UpstreamRefuses"]],
  [(call) => sendJson(call, {}, 429), ["UpstreamRateLimited"]],
  [(call) => sendJson(call, {}, 500), ["UpstreamErrors", "ProxyErrors"]],
  [({ response }) => response.destroy(), ["UpstreamBreaksResponses", "ProxyErrors"]],
  [
    ({ response }) => response.writeHead(200, EVENT_HEADERS).end("event: error\ndata: {}\n\n"),
    ["UpstreamBreaksResponses"],
  ],
];

/** Asserts that exactly these alerts fire after the last of the scrapes, which are a minute apart. */
function assertFiring(scrapes: readonly string[], alerts: readonly string[]): void {
  using folder = new DataDirectory();
  const samples = scrapes.flatMap((text) => [...text.matchAll(/^(mayfly_proxy_\S+) (\S+)$/gm)]);
  const series = [...Map.groupBy(samples, ([, name]) => name)]
    .map(([name, found]) => ({ series: name, values: found.map((it) => it[2]).join(" ") }));
  const query = {
    expr: 'group by (alertname) (ALERTS{alertstate="firing"})',
    eval_time: `${scrapes.length - 1}m`,
    exp_samples: alerts.map((name) => ({ labels: `{alertname="Mayfly${name}"}`, value: 1 })),
  };
  const file = `${folder.path}/test.yaml`;
  Deno.writeTextFileSync(
    file,
    JSON.stringify({
      rule_files: [`${ROOT}deploy/monitoring/alerts.yaml`],
      tests: [{ interval: "1m", input_series: series, promql_expr_test: [query] }],
    }),
  );
  const { status, stdout, stderr } = spawnSync("promtool", ["test", "rules", file]);
  assert.equal(status, 0, `${stdout}${stderr}`);
}

Deno.test("the alert rules", needs("promtool"), async (t) => {
  using clock = new ServerClock();
  await using setup = await startProxy({
    clock,
    flags: [
      "--proxy",
      `/dead=http://127.0.0.1:${freePort()}`,
      "--proxy-audit-share",
      "100%",
      "--proxy-revalidate",
      "1d",
    ],
  });
  const { model, proxy, server } = setup;

  async function expectAlerts(alerts: readonly string[], round: () => unknown): Promise<void> {
    const scrapes: string[] = [];
    await proxy.command("CONFIG", "RESETSTAT");
    for (let minute = 0; minute <= MINUTE_COUNT; minute++) {
      await round();
      scrapes.push(await (await fetch(`http://127.0.0.1:${server.httpPort}/metrics`)).text());
    }
    assertFiring(scrapes, alerts);
  }

  async function checkHealth(prefix: string = ""): Promise<void> {
    for (const [method, path] of CHECKS) {
      await fetch(proxy.url + prefix + path, { method }).then(received);
    }
  }

  /** Starts a request that the model never answers. Returns a function with which its client leaves. */
  async function hang(method: string): Promise<() => Promise<void>> {
    const client = new AbortController();
    const count = model.calls.length;
    model.behave = () => {};
    const answer = fetch(`${proxy.url}/generate`, { method, signal: client.signal });
    await until("the call", () => model.calls.length > count);
    return async () => {
      client.abort();
      await assert.rejects(answer);
      await model.calls[count].closed;
    };
  }

  async function expectAlertsWhileHung(method: string, alerts: readonly string[]): Promise<void> {
    const silence = () => proxy.metric("mayfly_proxy_route_silence_seconds");
    // The gauge is sampled, so it can still show a call that has ended.
    await until("no earlier silence", silence, (seconds) => seconds === 0);
    const leave = await hang(method);
    await until("the silence", silence, Boolean);
    await expectAlerts(alerts, async () => {
      await (await hang(method))();
      model.behave = (call) => model.answer(call);
      if (method === "POST") await checkHealth();
    });
    await leave();
  }

  async function storeOldVector(): Promise<() => Promise<void>> {
    const embed = () => proxy.post(EMBEDDINGS, { model: "e", input: ["a"] });
    await embed();
    clock.advance(2 * DAY_MS);
    await embed();
    return async () => {
      // Ends the pause after the last failure.
      clock.advance(120_000);
      const failures = () => proxy.metric("mayfly_proxy_answers_not_stored_total");
      const before = await failures();
      assert.equal((await embed()).cache, "hit");
      await until("the audit fails", failures, (count) => count > before);
    };
  }

  await proxySteps(t, setup, {
    async "name each fault of inference while health checks pass"() {
      for (const [fault, alerts] of FAULTS) {
        await expectAlerts(alerts, async () => {
          model.behave = fault;
          await proxy.post(CHAT, chat("a", { temperature: 1 }));
          model.behave = (call) => model.answer(call);
          await Promise.all(Array.from({ length: 5 }, () => checkHealth()));
        });
      }
    },

    async "ignore each fault of health checks"() {
      for (const [fault] of FAULTS) {
        await expectAlerts([], async () => {
          model.behave = fault;
          await checkHealth();
          model.behave = (call) => model.answer(call);
          await proxy.post(CHAT, chat("a", { temperature: 1 }));
        });
      }
    },

    "name a hung model that answers health checks": () =>
      expectAlertsWhileHung("POST", ["UpstreamHung"]),

    "ignore health checks that hang": () => expectAlertsWhileHung("GET", []),

    async "name a model that is down, even if only health checks try it"() {
      await expectAlerts(["UpstreamDown"], () => checkHealth("/dead"));
      await expectAlerts(["UpstreamDown", "ProxyErrors"], () => proxy.post("/dead/generate", {}));
    },

    async "ignore each fault of audits"() {
      const audit = await storeOldVector();
      // A refused key ends the hits, and with them the audits.
      for (const [fault] of FAULTS.filter(([fault]) => fault !== refuseKey)) {
        model.behave = fault;
        await expectAlerts([], audit);
      }
      await model[Symbol.asyncDispose]();
      await expectAlerts([], audit);
    },
  });
});
