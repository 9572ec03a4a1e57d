// CONFIG GET reports every flag, and no credential.
import assert from "node:assert/strict";
import { FLAG_NAMES } from "../../../src/config/flags.ts";
import type { Parameter } from "../../../src/config/parameter_kinds.ts";
import {
  listParameters,
  setParameters,
  withRedisParameters,
} from "../../../src/config/parameters.ts";
import { createSettingsMemory, Settings } from "../../../src/config/settings.ts";
import { parseConfig } from "../../support/engine/parsed_config.ts";

function parametersOf(environment: Record<string, string>): readonly Parameter[] {
  const parsed = parseConfig([], environment, { coreCount: 2, memoryBytes: 2 ** 32 });
  assert.ok("ok" in parsed, JSON.stringify(parsed));
  const settings = new Settings(createSettingsMemory(parsed.ok));
  return withRedisParameters(listParameters(settings, parsed.ok, 2 ** 32, null), settings);
}

function valuesOf(parameters: readonly Parameter[]): Record<string, string> {
  return Object.fromEntries(parameters.map(({ name, get }) => [name, get()]));
}

Deno.test("listParameters() has every flag once, with a readable value", () => {
  const parameters = parametersOf({});
  const values = valuesOf(parameters);
  assert.equal(Object.keys(values).length, parameters.length);
  for (const name of FLAG_NAMES) {
    assert.doesNotMatch(values[name], /^(?:true|false|null|undefined|NaN)$|\[object/, name);
  }
  const { consistency, "cluster-forward": forward, "http-port": http, "proxy-port": off } = values;
  assert.deepEqual([consistency, forward, http, off], ["quorum", "text", "7171", "0"]);
});

Deno.test("listParameters() shows the values of flags in the flags' syntax", () => {
  const cases: readonly (readonly [name: string, given: string, shown?: string])[] = [
    ["proxy", "/a=https://example.org/v1 http://127.0.0.1:8000"],
    ["proxy-port", "9000"],
    ["proxy-allow-path", "GET /metrics POST /a"],
    ["proxy-other-paths", "no"],
    ["proxy-cache-rows", "/predict in=out"],
    ["proxy-model-version", "/a=7 8"],
    ["proxy-ollama", "/ /a"],
    ["proxy-ignore-field", "user metadata.id"],
    ["proxy-ignore-no-store", "off", "no"],
    ["proxy-connect-timeout", "500ms", "0.5"],
    ["proxy-replay", "recordings"],
    ["consistency", "STRONG", "strong"],
    ["cluster-forward", "true", "yes"],
    ["persistence", "no", "off"],
    ["unix-socket-perm", "660"],
    ["memory-limit", "1gb", `${2 ** 30}`],
    ["ttl-rule", "a*=60"],
    ["max-clients", "7"],
  ];
  const variables = cases.map(([name, given]) => [
    `MAYFLY_${name.toUpperCase().replaceAll("-", "_")}`,
    given,
  ]);
  const values = valuesOf(parametersOf(Object.fromEntries(variables)));
  for (const [name, given, shown] of cases) assert.equal(values[name], shown ?? given, name);
});

Deno.test("listParameters() shows no password, and no credential in a URL", () => {
  const values = valuesOf(parametersOf({
    MAYFLY_REQUIREPASS: "s3cret",
    MAYFLY_PROXY_PASSWORD: "s3cret",
    MAYFLY_PROXY: "https://example.org/s3cret-9f8e7d6c5b4a/v1",
    MAYFLY_CLUSTER: "nats://s3cret:s3cret@a:4222,tls://s3cret@[::1]:1?token=s3cret,b#s3cret",
  }));
  assert.doesNotMatch(JSON.stringify(values), /s3cret/);
  assert.equal(values.cluster, "nats://a:4222 tls://[::1]:1 nats://b");
  assert.equal(values.proxy, "https://example.org/…/v1");
});

Deno.test("a flag's name and Redis's name of a parameter have one value", () => {
  const parameters = parametersOf({});
  assert.equal(setParameters(parameters, [["maxclients", "7"], ["idle-timeout", "9"]]), null);
  const values = valuesOf(parameters);
  assert.deepEqual([values["max-clients"], values.timeout], ["7", "9"]);
  assert.match(setParameters(parameters, [["consistency", "one"]])!, /immutable/);
});
