// A setting that protects data takes effect, or stops the start.
import assert from "node:assert/strict";
import { parseCacheRules } from "../../../src/config/cache_rules.ts";
import type { Config } from "../../../src/config/config.ts";
import { applyFileParameters } from "../../../src/config/file_parameters.ts";
import {
  listParameters,
  setParameters,
  withRedisParameters,
} from "../../../src/config/parameters.ts";
import { createSettingsMemory, Settings } from "../../../src/config/settings.ts";
import { misnamedPasswordError } from "../../../src/config/unknown_variables.ts";
import { parseConfig } from "../../support/engine/parsed_config.ts";

const TLS = "tls-port 6380\ntls-cert-file c\ntls-key-file k\n";
const PROXY = "proxy http://127.0.0.1:8000\n";

type Variables = Record<string, string>;

function parse(file: string, variables: Variables = {}): Config | string {
  const facts = { coreCount: 2, memoryBytes: 2 ** 33 };
  const parsed = parseConfig(["--config", "a.conf"], variables, facts, () => ({ ok: file }));
  assert.ok(!("print" in parsed));
  return "ok" in parsed ? parsed.ok : parsed.error;
}

/** Returns the error of a start, or "" if there is none. */
function errorOf(file: string, variables: Variables = {}): string {
  const config = parse(file, variables);
  if (typeof config === "string") return config;
  const applied = applyFileParameters(config, new Settings(createSettingsMemory(config)), null);
  return "error" in applied ? applied.error : misnamedPasswordError(variables, config) ?? "";
}

Deno.test("an empty variable for the only password stops the start", () => {
  for (const name of ["MAYFLY_REQUIREPASS", "MAYFLY_REQUIREPASS_FILE", "MAYFLY_ACLFILE"]) {
    assert.match(
      errorOf("", { [name]: "" }),
      new RegExp(`^${name} is empty: set it, or remove it`),
    );
    assert.equal(errorOf("requirepass secret", { [name]: "" }), "");
    assert.equal(errorOf("requirepass-file path", { [name]: "" }), "");
  }
  assert.equal(errorOf("aclfile users.acl", { MAYFLY_ACLFILE: "" }), "");
});

Deno.test("a password in a misnamed variable stops a server that has none", () => {
  for (
    const typed of "PASSWORD PASS REQUIRE_PASS REQUIREPAS requirepass AUTH PASSWORD_FILE".split(" ")
      .concat("REDIS_PASSWORD", "AUTH_TOKEN", "ADMIN_PASS")
  ) {
    const variables = { [`MAYFLY_${typed}`]: "hunter2" };
    const error = errorOf("", variables);
    assert.match(error, /would protect nothing.*did you mean MAYFLY_REQUIREPASS/, typed);
    assert.doesNotMatch(error, /hunter2/);
    assert.equal(errorOf("requirepass hunter2", variables), "", typed);
  }
  assert.match(errorOf("requirepass a", { MAYFLY_ACLFILES: "a" }), /did you mean MAYFLY_ACLFILE/);
});

Deno.test("a config file in a misnamed variable stops a server that has none", () => {
  const config = parse("") as Config;
  for (const name of ["MAYFLY_CONFIG_FILE", "MAYFLY_CONF", "MAYFLY_CONFIG_PATH"]) {
    const error = misnamedPasswordError({ [name]: "a.conf" }, { ...config, configPath: null });
    assert.match(error!, /would protect nothing.*did you mean MAYFLY_CONFIG\?/);
    assert.equal(errorOf("", { [name]: "a.conf" }), "");
  }
});

Deno.test("a misnamed password of the proxy stops only a proxy that has none", () => {
  const variables = { MAYFLY_PROXY_PASS: "hunter2" };
  assert.match(errorOf(`${PROXY}requirepass a`, variables), /did you mean MAYFLY_PROXY_PASSWORD/);
  assert.equal(errorOf(`${PROXY}proxy-password a`, variables), "");
  assert.equal(errorOf("", variables), "");
});

Deno.test("other unknown variables stay harmless", () => {
  const variables = {
    MAYFLY_AUTH_SERVICE_HOST: "10.0.0.1",
    MAYFLY_AUTH_PORT: "tcp://10.0.0.1:80",
    MAYFLY_AUTH_PORT_80_TCP_ADDR: "10.0.0.1",
    MAYFLY_SOURCE_PASSWORD: "secret",
    MAYFLY_PROXY_BYPASS: "/health",
    MAYFLY_AUTHOR: "team",
    MAYFLY_VERSION: "1",
  };
  assert.equal(errorOf(PROXY, variables), "");
});

Deno.test("port 0 beside a socket or a TLS port closes HTTP too, unless it is named", () => {
  const portsOf = (file: string, variables: Variables = {}): unknown[] => {
    const { port, httpPort } = parse(file, variables) as Config;
    return [port, httpPort];
  };
  assert.deepEqual(portsOf("port 0\nunixsocket /tmp/a.sock"), [null, null]);
  assert.deepEqual(portsOf(`port 0\n${TLS}`), [null, null]);
  assert.deepEqual(portsOf("port 0", { MAYFLY_UNIX_SOCKET: "/tmp/a.sock" }), [null, null]);
  assert.deepEqual(portsOf(`port 0\n${TLS}http-port 7000`), [null, 7000]);
  assert.deepEqual(portsOf("daemonize no\nport 0", { MAYFLY_HTTP_PORT: "7000" }), [null, 7000]);
  assert.deepEqual(portsOf(`port 0\n${TLS}`, { MAYFLY_PORT: "6000" }), [6000, 7171]);
  assert.deepEqual(portsOf(TLS, { MAYFLY_PORT: "0" }), [0, 7171]);
  assert.deepEqual(portsOf("port 0"), [0, 7171]);
  assert.match(errorOf("daemonize no\nport 0"), /all ports are off/);
});

Deno.test("TLS settings that would have no effect stop the start", () => {
  assert.match(errorOf("tls-cert-file c\ntls-key-file k"), /no port uses TLS: set --tls-port/);
  assert.match(errorOf("", { MAYFLY_TLS_AUTH_CLIENTS: "yes" }), /no port checks certificates/);
  assert.equal(errorOf("tls-auth-clients yes"), "");
  assert.match(errorOf(`${TLS}tls-ca-cert-file a`), /clients need no certificate/);
  assert.equal(errorOf(`${TLS}tls-ca-cert-file a\ntls-auth-clients no`), "");
  assert.equal(errorOf(TLS, { MAYFLY_TLS_CA_CERT_FILE: "a" }), "");
  assert.match(errorOf("tls-protocols TLSv1.3"), /line 1: tls-protocols: TLS 1.2 cannot/);
  assert.equal(errorOf('tls-protocols "TLSv1.2 TLSv1.3"'), "");
});

Deno.test("allowed paths stop the start while the proxy passes all paths", () => {
  assert.match(errorOf(`${PROXY}proxy-allow-path GET /a`), /set --proxy-other-paths no/);
  assert.equal(errorOf(`${PROXY}proxy-allow-path GET /a\nproxy-other-paths no`), "");
});

Deno.test("Redis's guarantees about replicas are not accepted and ignored", () => {
  const node = "cluster nats://127.0.0.1:4222\n";
  const config = parse("") as Config;
  const settings = new Settings(createSettingsMemory(config));
  const parameters = withRedisParameters(listParameters(settings, config, 2 ** 40, null), settings);
  for (const line of ["replica-serve-stale-data no", "cluster-replica-no-failover yes"]) {
    const [name, value] = line.split(" ");
    assert.match(errorOf(node + line), /^line 2: .*not supported/);
    assert.equal(errorOf(line), "");
    assert.match(setParameters(parameters, [[name, value]])!, /not supported/);
  }
  assert.match(errorOf("min-replicas-to-write 1"), /choose a level with --consistency/);
  assert.equal(errorOf("min-replicas-to-write 0"), "");
});

Deno.test("a variable may not replace the file's rule that protects keys", () => {
  for (const rule of ["secret:* persist=no", "lock:* evict=no"]) {
    const file = `cache-rule ${rule}\ncache-rule old:* coalesce=1s`;
    assert.match(
      errorOf(file, { MAYFLY_CACHE_RULE: "llm:* max-age=1h" }),
      /all rules in one place/,
    );
    assert.equal(errorOf(file, { MAYFLY_CACHE_RULE: `llm:* max-age=1h ${rule}` }), "");
  }
});

Deno.test("a cache rule with a wrong separator is refused", () => {
  for (const separator of [",", ", ", " ,", " , ", ";", "; ", " ;", "|", " |", "/", "&"]) {
    for (const first of ["secret:* persist=no", "secret:* max-age=1h PERSIST=no"]) {
      const text = `${first}${separator}llm:* coalesce=3s`;
      assert.equal(typeof parseCacheRules(text), "string", text);
    }
  }
  for (const text of ["secret:,llm:* persist=no", "secret:* persist=no,evict=no"]) {
    assert.equal(typeof parseCacheRules(text), "string", text);
  }
  assert.equal(typeof parseCacheRules("tenant=7,a:* persist=no {a,b}:* evict=no"), "object");
});
