// parseConfig(): from command line and environment to a Config, with the machine's facts injected.

import assert from "node:assert/strict";
import type { Config } from "../../../src/config/config.ts";
import { parseConfig } from "../../support/engine/parsed_config.ts";
import {
  environmentName,
  environmentSpellings,
  FLAG_GROUPS,
  FLAG_NAMES,
  FLAGS,
  flagTerm,
  LOG_LEVELS,
} from "../../../src/config/flags.ts";
import { ADMISSIONS, EVICTION_POLICIES } from "../../../src/config/eviction_policies.ts";
import { grantedMemoryBytes } from "../../../src/process/host.ts";
import { isLoopback } from "../../../src/config/loopback.ts";
import { processBytes } from "../../../src/config/memory_budget.ts";

const MIB = 1024 ** 2;
const GIB = 1024 ** 3;
const FACTS = { coreCount: 4, memoryBytes: 8 * GIB };

function accepted(
  argv: string[],
  environment: Record<string, string> = {},
  facts = FACTS,
): Config {
  const parsed = parseConfig(argv, environment, facts);
  assert.ok("ok" in parsed, JSON.stringify(parsed));
  return parsed.ok;
}

function refused(argv: string[], environment: Record<string, string> = {}): string {
  const parsed = parseConfig(argv, environment, FACTS);
  assert.ok("error" in parsed, `accepted: ${JSON.stringify(argv)}`);
  assert.doesNotMatch(parsed.error, /\n/);
  return parsed.error;
}

Deno.test("--cluster accepts NATS servers, with credentials only outside the command line", () => {
  const { cluster, isPersistent } = accepted([
    "--cluster",
    "10.0.0.1:4222,tls://nats.example:4222",
  ]);
  assert.deepEqual(cluster, ["nats://10.0.0.1:4222", "tls://nats.example:4222"]);
  assert.equal(isPersistent, false, "the group's log takes the place of one on disk");
  const url = "nats://user:secret@10.0.0.1:4222";
  assert.match(refused(["--cluster", url]), /^--cluster has credentials .* use MAYFLY_CLUSTER/);
  assert.deepEqual(accepted([], { MAYFLY_CLUSTER: url }).cluster, [url]);
  for (const wrong of ["http://10.0.0.1", "nats://", "nats://host/path", ","]) {
    assert.match(refused(["--cluster", wrong]), /^--cluster must be one to 16 addresses/, wrong);
  }
});

Deno.test("parseConfig() returns the documented defaults, with or without serve", () => {
  assert.deepEqual(accepted([]), accepted(["serve"]));
  assert.deepEqual(accepted([]), {
    hosts: ["127.0.0.1", "::1"],
    port: 6379,
    workerCount: 3,
    maxmemoryBytes: 4 * GIB,
    evictionPolicy: "noeviction",
    policyReason: "the default",
    admission: "none",
    grantedBytes: 8 * GIB,
    lfuLogFactor: 1,
    lfuDecayMinutes: -1,
    maxmemoryDefaultBytes: 4 * GIB,
    defaultTtlS: 0,
    ttlRules: [],
    ttlJitterPercent: 0,
    activeExpireEffort: 1,
    cacheRules: "",
    proxyRoutes: [],
    proxyRowRules: [],
    logsProxyRequests: false,
    luaPreload: "auto",
    preloadsLua: true,
    proxyPort: null,
    isProxyTls: false,
    proxyPassword: "",
    proxyPasswordFile: null,
    proxyReusesConnections: true,
    proxyPassesOtherPaths: true,
    proxyAllowedPaths: [],
    proxyBypassedPaths: [],
    proxyIgnoredFields: [],
    proxyKeptNames: [],
    proxyRecordedHeaders: [],
    proxyIgnoredTexts: [],
    proxyMissStatus: null,
    recordings: null,
    proxyModelVersions: [],
    proxyLearnsVersions: true,
    proxyTolerancePercent: null,
    proxyAuditPercent: 2,
    proxyOllamaPrefixes: [],
    proxyIgnoresNoStore: null,
    proxyZeroesHitUsage: false,
    proxyGraceMs: 10_000,
    proxyDrainMs: 25_000,
    proxyConnectTimeoutMs: 10_000,
    proxyTtlMs: null,
    proxyRevalidateMs: null,
    proxyStaleIfErrorMs: 0,
    proxyCachesSampled: false,
    proxyCachePaths: [],
    proxyIgnoredHeaders: [],
    compressMinBytes: 0,
    sharesHashNames: true,
    snapshotAgeS: 3600,
    tableBytesMax: 0,
    diskCacheBytes: 0,
    diskCacheDir: null,
    diskCacheValueBytesMin: 1024,
    diskCacheBytesPerDayMax: 0,
    diskCacheWaitMs: 500,
    clientsMax: 10_000,
    redisVersion: "8.4.0",
    keyBytesMax: 32_768,
    valueBytesMax: 512 * 1024 ** 2,
    idleTimeoutS: 0,
    tcpKeepaliveS: 300,
    clientOutputBytesMax: 256 * 1024 ** 2,
    writeTimeoutS: 60,
    cluster: null,
    clusterGroup: 1,
    clusterName: "main",
    clusterAnnounce: null,
    clusterAnnounceTls: null,
    clusterCredentials: null,
    clusterDomain: null,
    clusterMaxBytes: null,
    clusterReplicaReply: "moved",
    clusterTlsCaFile: null,
    clusterTlsCertFile: null,
    clusterTlsKeyFile: null,
    clusterForward: "text",
    consistency: "quorum",
    requirepass: "",
    requirepassFile: null,
    searchGraphVectorsMin: 10000,
    searchQueryBytes: 0,
    searchDialect: 0,
    configPath: null,
    enablesDebug: "no",
    eventClasses: "",
    textDialect: "mem-kv",
    tlsAuthClients: "no",
    tlsCaFile: null,
    tlsCertFile: null,
    tlsKeyFile: null,
    tlsPort: null,
    unixSocket: null,
    unixSocketMode: null,
    userFile: null,
    protectedMode: true,
    listensBeyondLoopback: false,
    ioBackend: "auto",
    inlineReply: "auto",
    logLevel: "info",
    logFormat: "text",
    httpPort: 7171,
    httpsPort: null,
    httpOrigins: [],
    isDashboardReadonly: false,
    dataDir: "./data",
    isMaxmemoryDefault: true,
    isPersistent: true,
    fileParameters: [],
    fsync: "interval",
    fsyncIntervalMs: 100,
    fileUsers: [],
    isPasswordOverriding: false,
    notices: [],
    warnings: [],
  });
});

Deno.test("parseConfig() accepts a maxmemory that holds a key, and 0 for the default", () => {
  assert.equal(accepted(["--maxmemory", "0"]).maxmemoryBytes, 4 * GIB);
  assert.equal(accepted(["--maxmemory", "100mb"]).maxmemoryBytes, 100 * MIB);
  assert.equal(accepted(["--maxmemory", "100kb"]).maxmemoryBytes, 102_400);
  assert.match(refused(["--maxmemory", "4096"]), /^--maxmemory must be at least 100kb .* 4096mb$/);
  assert.match(refused([], { MAYFLY_MAXMEMORY: "1" }), /^MAYFLY_MAXMEMORY must be at least/);
  const parsed = parseConfig(["--config", "x"], {}, FACTS, () => ({ ok: "maxmemory 65536\n" }));
  assert.ok("error" in parsed);
  assert.match(parsed.error, /line 1: maxmemory must be at least/);
});

Deno.test("parseConfig() defaults maxmemory so that the process fits, and to at most half of memory", () => {
  // Anonymous memory of full and busy processes beside maxmemory after a first start, in MiB.
  const measured: [maxmemory: number, workers: number, beside: number][] = [
    [16, 1, 154],
    [16, 2, 185],
    [16, 8, 353],
    [57, 1, 196],
    [64, 4, 266],
    [128, 1, 243],
    [230, 1, 266],
    [256, 2, 308],
    [512, 1, 319],
  ];
  for (const [maxmemory, workers, beside] of measured) {
    const needed = processBytes(maxmemory * MIB, workers);
    assert.ok(needed >= (maxmemory + beside) * MIB, `${maxmemory} MiB, ${workers} workers`);
  }
  for (const coreCount of [1, 2, 4, 16, 64, 256]) {
    for (let memoryBytes = 192 * MIB; memoryBytes < 512 * GIB; memoryBytes *= 1.3) {
      const { maxmemoryBytes, workerCount } = accepted([], {}, { coreCount, memoryBytes });
      assert.ok(processBytes(maxmemoryBytes, workerCount) <= memoryBytes);
      assert.ok(maxmemoryBytes <= memoryBytes / 2);
    }
  }
  const halves = [[1, 672 * MIB], [4, GIB], [8, 2 * GIB], [64, 16 * GIB]];
  for (const [coreCount, memoryBytes] of halves) {
    const config = accepted([], {}, { coreCount, memoryBytes });
    assert.equal(config.maxmemoryBytes, memoryBytes / 2);
    assert.equal(config.workerCount, Math.min(8, Math.max(1, coreCount - 1)));
  }
});

Deno.test("parseConfig() adds a worker only while the default maxmemory stays half of the memory", () => {
  const sizesIn = (mib: number, flags: string[] = []): number[] => {
    const config = accepted(flags, {}, { coreCount: 64, memoryBytes: mib * MIB });
    return [config.workerCount, Math.floor(config.maxmemoryBytes / MIB)];
  };
  assert.deepEqual(sizesIn(256), [1, 48]);
  assert.deepEqual(sizesIn(512), [1, 211]);
  assert.deepEqual(sizesIn(759), [1, 379]);
  assert.deepEqual(sizesIn(760), [2, 380]);
  assert.deepEqual(sizesIn(1024), [4, 512]);
  assert.deepEqual(sizesIn(1320), [8, 660]);
  assert.deepEqual(sizesIn(2048), [8, 1024]);
  assert.deepEqual(sizesIn(65_536, ["--memory-limit", "512mb"]), [1, 211]);
  assert.deepEqual(sizesIn(512, ["--workers", "4"]), [4, 131]);
  for (const maxmemoryMib of [16, 512, 900]) {
    assert.deepEqual(sizesIn(1024, ["--maxmemory", `${maxmemoryMib}mb`]), [4, maxmemoryMib]);
  }
  // Half of an odd size is not an integer.
  assert.equal(accepted([], {}, { coreCount: 64, memoryBytes: 2 * GIB + 1 }).workerCount, 8);
});

Deno.test("parseConfig() warns if the process may need more memory than the machine has", () => {
  const facts = { coreCount: 1, memoryBytes: 128 * MIB };
  const { maxmemoryBytes, notices } = accepted([], {}, facts);
  assert.equal(maxmemoryBytes, 16 * MIB);
  assert.match(notices[0], /maxmemory of 16 MiB .* may use 181\.8 MiB, .* has only 128 MiB/);
  const [notice] = accepted(["--maxmemory", "64mb"], {}, facts).notices;
  assert.match(notice, /may use 291\.8 MiB, .* has only 128 MiB/);
});

Deno.test("parseConfig() uses --memory-limit in a container that reports no limit", () => {
  const facts = { coreCount: 1, memoryBytes: 8 * GIB, isLimitUnknown: true };
  const [notice] = accepted([], {}, facts).notices;
  assert.match(
    notice,
    /is based on the machine's 8 GiB: if it has one, pass --memory-limit/,
  );
  const told = accepted([], { MAYFLY_MEMORY_LIMIT: "1073741824" }, facts);
  assert.deepEqual([told.maxmemoryBytes, told.notices], [512 * MIB, []]);
  assert.deepEqual(accepted(["--maxmemory", "1gb"], {}, facts).notices, []);
});

Deno.test("parseConfig() prefers the flag to the variable and the variable to the default", () => {
  const environment = { MAYFLY_PORT: "7000", MAYFLY_MAX_KEY_BYTES: "100", MAYFLY_WORKERS: "" };
  const config = accepted(["--port", "7001"], environment);
  assert.equal(config.port, 7001);
  assert.equal(config.keyBytesMax, 100);
  assert.equal(config.workerCount, 3);
});

Deno.test("parseConfig() joins --ttl-rule given several times, on the line and in the file", () => {
  const rules = [{ prefix: "a:", seconds: 5 }, { prefix: "", seconds: 60 }];
  assert.deepEqual(accepted(["--ttl-rule", "a:*=5", "--ttl-rule=*=60"]).ttlRules, rules);
  assert.deepEqual(accepted(["--ttl-rule", "a:*=5 *=60"]).ttlRules, rules);
  assert.deepEqual(accepted([], { MAYFLY_TTL_RULE: "a:*=5 *=60" }).ttlRules, rules);
  const file = () => ({ ok: "ttl-rule a:*=5\nport 1\nttl-rule *=60\nport 2\n" });
  const parsed = parseConfig(["--config", "x"], {}, FACTS, file);
  assert.ok("ok" in parsed);
  assert.deepEqual(parsed.ok.ttlRules, rules);
  assert.equal(parsed.ok.port, 2);
});

Deno.test("parseConfig() strips brackets from hosts, drops duplicates and detects remote ones", () => {
  const config = accepted(["--host", "[::1], 127.0.0.1,127.0.0.1,0.0.0.0"]);
  assert.deepEqual(config.hosts, ["::1", "127.0.0.1", "0.0.0.0"]);
  assert.equal(config.listensBeyondLoopback, true);
});

Deno.test("parseConfig() names the flag and what is accepted for every wrong value", () => {
  const cases: [string, string, RegExp][] = [
    ["host", "", /addresses or names/],
    ["host", "127.0.0.1,,::1", /addresses or names/],
    ["host", "127.0.0.1:6379", /without a port/],
    ["port", "65536", /from 0 to 65535/],
    ["port", "6379x", /from 0 to 65535/],
    ["workers", "0", /from 1 to 128/],
    ["maxmemory", "1025gb", /1024gb/],
    ["maxmemory", "lots", /1024gb/],
    ["default-ttl", "-1", /from 0 to/],
    ["ttl-jitter", "101", /from 0 to 100/],
    ["ttl-rule", "a:*", /rules such as/],
    ["ttl-rule", "a:*=1 a:*=2", /each prefix once/],
    ["ttl-rule", "a*b*=1", /rules such as/],
    ["active-expire-effort", "11", /from 1 to 10/],
    ["compress-min-bytes", "511", /from 512 to 64kb, or 0/],
    ["max-clients", "0", /from 1 to/],
    ["max-key-bytes", "32769", /from 1 to 32768/],
    ["max-value-bytes", "513mb", /512mb/],
    ["idle-timeout", "-1", /from 0 to/],
    ["client-output-bytes-max", "1kb", /1mb/],
    ["write-timeout", "0", /from 1 to/],
    ["protected-mode", "maybe", /yes or no/],
    ["inline-reply", "json", /auto, resp, text/],
    ["log-level", "loud", /debug, info, warning, error/],
    ["log-format", "xml", /text or json/],
    ["http-port", "http", /from 0 to 65535, or off/],
    ["http-port", "65536", /from 0 to 65535, or off/],
    ["http-cors", "example.org", /origins such as/],
    ["http-cors", "https://example.org/page", /origins such as/],
    ["http-cors", "https://*.example.org", /does not accept patterns/],
    ["persistence", "maybe", /on or off/],
    ["fsync-interval-ms", "0", /from 1 to 10000/],
    ["fsync", "sometimes", /always, interval, never/],
  ];
  for (const [name, value, expected] of cases) {
    const fromLine = refused([`--${name}=${value}`]);
    assert.match(fromLine, expected);
    assert.ok(fromLine.startsWith(`--${name} `), fromLine);
    if (value === "") continue;
    const variable = environmentName(name as typeof FLAG_NAMES[number]);
    const fromEnvironment = refused([], { [variable]: value });
    assert.match(fromEnvironment, expected);
    assert.ok(fromEnvironment.startsWith(`${variable} `), fromEnvironment);
  }
});

Deno.test("parseConfig() refuses unknown flags, missing values and further words", () => {
  assert.match(refused(["--prot", "1"]), /'--prot'.*--port/);
  assert.match(refused(["--port"]), /^--port needs a value: an integer/);
  assert.match(refused(["destroy"]), /"destroy" is neither a command/);
  assert.match(refused(["serve", "again"]), /"again" is neither a command/);
});

Deno.test("parseConfig() refuses a password on the command line and never repeats one", () => {
  for (const argv of [["--requirepass", "hunter2"], ["--requirepass=hunter2"]]) {
    const error = refused(argv);
    assert.match(error, /MAYFLY_REQUIREPASS.*--requirepass-file/);
    assert.doesNotMatch(error, /hunter2/);
  }
  assert.doesNotMatch(refused(["--requirepas=hunter2"]), /hunter2/);
  assert.doesNotMatch(refused(["--requirepas hunter2"]), /hunter2/);
  assert.doesNotMatch(refused([], { MAYFLY_REQUIREPASS: "hunter2\nx" }), /hunter2/);
  assert.match(
    refused(["--requirepass-file", "f"], { MAYFLY_REQUIREPASS: "x" }),
    /both set/,
  );
  assert.equal(accepted([], { MAYFLY_REQUIREPASS: "hunter2" }).requirepass, "hunter2");
});

Deno.test("parseConfig() takes persistence from flags, and from variables", () => {
  const config = accepted(["--data-dir", "/tmp/d", "--fsync-interval-ms", "7"], {
    MAYFLY_PERSISTENCE: "off",
    MAYFLY_FSYNC: "always",
  });
  const { dataDir, isPersistent, fsync, fsyncIntervalMs } = config;
  assert.deepEqual([dataDir, isPersistent, fsync, fsyncIntervalMs], ["/tmp/d", false, "always", 7]);
});

Deno.test("parseConfig() accepts an HTTP port or off, and normalizes origins", () => {
  assert.equal(accepted(["--http-port", "0"]).httpPort, 0);
  assert.equal(accepted(["--http-port", "off"]).httpPort, null);
  const origins = "https://a.example.org, http://localhost:3000,https://a.example.org";
  assert.deepEqual(
    accepted(["--http-cors", origins]).httpOrigins,
    ["https://a.example.org", "http://localhost:3000"],
  );
  assert.deepEqual(accepted(["--http-cors", "*"]).httpOrigins, ["*"]);
  assert.match(refused(["--port", "7171"]), /both 7171/);
  assert.equal(accepted(["--port", "0", "--http-port", "0"]).port, 0);
});

Deno.test("parseConfig() allows TLS as the only listener, and reports conflicting options", () => {
  const files = ["--tls-cert-file", "a.pem", "--tls-key-file", "b.pem"];
  const plain = ["--port", "off", "--http-port", "off"];
  const { port, httpPort, tlsPort, httpsPort } = accepted(
    [...plain, "--tls-port", "6380", "--https-port", "7443", ...files],
  );
  assert.deepEqual([port, httpPort, tlsPort, httpsPort], [null, null, 6380, 7443]);
  const asks = ["--tls-auth-clients", "yes", "--tls-ca-cert-file", "c.pem"];
  assert.equal(accepted([...plain, "--tls-port", "1", ...files, ...asks]).tlsAuthClients, "yes");
  assert.match(
    refused(["--https-port", "7443", ...files, ...asks]),
    /verify HTTPS clients in a reverse proxy/,
  );
  assert.match(refused(["--tls-port", "6379", ...files]), /--port and --tls-port are both 6379/);
});

Deno.test("parseConfig() takes --dashboard-readonly with a value or alone", () => {
  assert.equal(accepted([]).isDashboardReadonly, false);
  assert.equal(accepted(["--dashboard-readonly"]).isDashboardReadonly, true);
  assert.equal(accepted(["--dashboard-readonly", "--port", "1"]).isDashboardReadonly, true);
  assert.equal(accepted(["--dashboard-readonly", "no"]).isDashboardReadonly, false);
  assert.equal(accepted([], { MAYFLY_DASHBOARD_READONLY: "yes" }).isDashboardReadonly, true);
  assert.match(refused(["--dashboard-readonly", "serve"]), /must be no or yes/);
});

Deno.test("parseConfig() ignores Kubernetes service links, with a notice", () => {
  const address = "tcp://10.0.0.1:6379";
  // All that a cluster makes for the services mayfly and mayfly-http, each with a second, named port.
  const environment = Object.fromEntries(["MAYFLY", "MAYFLY_HTTP"].flatMap((name) => [
    [`${name}_PORT`, address],
    [`${name}_SERVICE_HOST`, "10.0.0.1"],
    [`${name}_SERVICE_PORT`, "6379"],
    [`${name}_SERVICE_PORT_METRICS`, "7171"],
    ...["6379", "7171"].flatMap((port) => [
      [`${name}_PORT_${port}_TCP`, address],
      [`${name}_PORT_${port}_TCP_PROTO`, "tcp"],
      [`${name}_PORT_${port}_TCP_PORT`, port],
      [`${name}_PORT_${port}_TCP_ADDR`, "10.0.0.1"],
    ]),
  ]));
  const config = accepted([], environment);
  assert.deepEqual([config.port, config.httpPort], [6379, 7171]);
  assert.deepEqual(config.notices.map((notice) => notice.split("=")[0]), [
    "MAYFLY_PORT",
    "MAYFLY_HTTP_PORT",
  ]);
  const ours = FLAG_NAMES.map(environmentName).filter((name) => name in environment);
  assert.deepEqual(ours, ["MAYFLY_PORT", "MAYFLY_HTTP_PORT"]);
  assert.match(refused([], { MAYFLY_WORKERS: address }), /^MAYFLY_WORKERS must be/);
});

Deno.test("parseConfig() reads words, numbers and lists as people write them", () => {
  const environment = {
    MAYFLY_MAXMEMORY: " 1.5 GiB",
    MAYFLY_MAXMEMORY_POLICY: "ALLKEYS-LFU",
    MAYFLY_PROTECTED_MODE: "False",
    MAYFLY_PERSISTENCE: "NO",
    MAYFLY_LOG_LEVEL: "Notice",
    MAYFLY_PORT: "6380\r",
    MAYFLY_HTTP_PORT: "OFF",
    MAYFLY_MAX_CLIENTS: "\u00a0500",
    MAYFLY_HOST: "127.0.0.1\n::1\n",
    MAYFLY_HTTP_CORS: "https://App.Example.org/; http://localhost:80",
  };
  const config = accepted([], environment);
  assert.deepEqual([config.maxmemoryBytes, config.evictionPolicy], [1.5 * GIB, "allkeys-lfu"]);
  assert.deepEqual([config.protectedMode, config.isPersistent], [false, false]);
  assert.deepEqual([config.logLevel, config.port, config.httpPort], ["info", 6380, null]);
  assert.deepEqual([config.clientsMax, config.hosts], [500, ["127.0.0.1", "::1"]]);
  assert.deepEqual(config.httpOrigins, ["https://app.example.org", "http://localhost"]);
});

Deno.test("parseConfig() rejects mistyped paths and passwords, with the cause", () => {
  const cases: [string, string, RegExp][] = [
    ["MAYFLY_DATA_DIR", "~/data", /only a shell expands/],
    ["MAYFLY_DATA_DIR", "$HOME/data", /only a shell expands/],
    ["MAYFLY_DATA_DIR", '"/data"', /is in quotes/],
    ["MAYFLY_DATA_DIR", "/data ", /ends with a space/],
    ["MAYFLY_DATA_DIR", "/data\r", /contains U\+000D/],
    ["MAYFLY_REQUIREPASS", "hunter2\u2028", /contains U\+2028/],
  ];
  for (const [name, value, expected] of cases) {
    const error = refused([], { [name]: value });
    assert.match(error, expected);
    assert.ok(error.startsWith(`${name} `) && !error.includes("hunter2"), error);
  }
  const quoted = accepted([], { MAYFLY_REQUIREPASS: "'hunter2'" });
  assert.equal(quoted.requirepass, "'hunter2'");
  assert.deepEqual(quoted.notices, [
    "MAYFLY_REQUIREPASS is in quotes, which count as part of the password",
  ]);
});

Deno.test("parseConfig() stops at other spellings of flags and values, and shows no password", () => {
  const cases: [string[], RegExp][] = [
    [["-port", "6380"], /'-port' \(did you mean --port\?/],
    [["-host", "::1"], /'-host' \(did you mean --host\?/],
    [["\u2014port=6380"], /two dashes: --port$/],
    [["--PORT", "6380"], /did you mean --port\?/],
    [["--maxClients", "5"], /did you mean --max-clients\?/],
    [["--acl-file=users.acl"], /did you mean --aclfile\?/],
    [["--no-http-port"], /unknown option '--no-http-port': give --http-port a value/],
    [["--proxy-password hunter2"], /must be two arguments/],
    [["-proxy-password=hunter2"], /did you mean --proxy-password\?/],
    [["-proxy-tls", "--port", "1"], /did you mean --proxy-tls\?/],
    [["-password=hunter2"], /MAYFLY_REQUIREPASS/],
    [["--pw:it's\nhunter2"], /unknown option '--pw'/],
    [["--data-dir", "--no-persistence"], /--data-dir needs a value, and a flag follows/],
    [["--data-dir", "--aclfile=users.acl"], /--data-dir needs a value, and a flag follows/],
    [["--maxmemory", '"4gb"'], /^--maxmemory must be .*; remove its quotes$/],
    [["--maxmemory-policy", "allkeys\u2013lru"], /^--maxmemory-policy must be/],
  ];
  for (const [argv, expected] of cases) {
    assert.match(refused(argv), expected);
    assert.doesNotMatch(refused(argv), /hunter2/);
  }
});

Deno.test("parseConfig() accepts the documented spellings of flags", () => {
  for (const line of ["-p 6380", "serve --port=6380", "-- --port 6380"]) {
    assert.equal(accepted(line.split(" ")).port, 6380, line);
  }
  assert.equal(accepted(["--no-persistence"]).isPersistent, false);
  assert.equal(accepted(["--no-persistence", "--persistence", "on"]).isPersistent, true);
  assert.equal(accepted([], { MAYFLY_PERSISTENCE: "off" }).isPersistent, false);
  assert.equal(accepted(["--port", "1", "--port", "2"]).port, 2);
  assert.deepEqual(accepted(["--host", "::1", "--host", "127.0.0.1"]).hosts, ["127.0.0.1"]);
});

Deno.test("parseConfig() rejects other command lines with a hint, and shows no password", () => {
  const cases: [string[], RegExp][] = [
    [["port", "6380"], /two dashes: --port$/],
    [["requirepass=hunter2"], /two dashes: --requirepass$/],
    [["/etc/mayfly.conf"], /pass a config file with --config/],
    [["--bind", "::1"], /: use --host$/],
    [["--data-dir", "--persistence", "off"], /--data-dir needs a value/],
    [["--no-host"], /unknown option '--no-host'/],
    [["--maxmemory", "4", "GB"], /"GB" is neither .*quotes/],
    [["--save", ""], /'--save' is not a flag: set save in the config file/],
    [["--replicaof", "10.0.0.1", "6379"], /'--replicaof' is not a flag: .*mayfly import/],
    [["--port", "1", "ping"], /ping comes before its flags/],
  ];
  for (const [argv, expected] of cases) {
    const error = refused(argv);
    assert.match(error, expected);
    assert.doesNotMatch(error, /hunter2/);
  }
});

Deno.test("environmentSpellings() lists a flag's own variable first, and shares no name between flags", () => {
  assert.deepEqual(environmentSpellings("maxmemory-policy"), [
    "MAYFLY_MAXMEMORY_POLICY",
    "MAYFLY_MAXMEMORYPOLICY",
    "MAYFLY_MAX_MEMORY_POLICY",
  ]);
  assert.deepEqual(environmentSpellings("requirepass-file"), ["MAYFLY_REQUIREPASS_FILE"]);
  const names = FLAG_NAMES.flatMap(environmentSpellings);
  assert.equal(new Set(names).size, names.length);
});

Deno.test("parseConfig() prints help that lists every flag with its variable", () => {
  const parsed = parseConfig(["--help"], {}, FACTS);
  assert.ok("print" in parsed);
  assert.deepEqual(parseConfig(["help"], {}, FACTS), parsed);
  for (const name of FLAG_NAMES) assert.ok(parsed.print.includes(`\n  ${flagTerm(name)}`), name);
});

Deno.test("the help's headline and examples name the proxy, and can be pasted at any width", () => {
  for (const columns of [40, 80]) {
    const parsed = parseConfig(["--help"], {}, { ...FACTS, columns });
    assert.ok("print" in parsed);
    const [, headline, , examples] = parsed.print.replace(/\\\n +/g, "").split("\n\n");
    assert.match(headline, /proxy/);
    for (const rest of ["", " --proxy-record \\w+", " --proxy-replay \\w+"]) {
      assert.match(examples, new RegExp(`^  mayfly --proxy http\\S+${rest}$`, "m"));
    }
  }
});

Deno.test("parseConfig() wraps the help to any terminal width without losing text", () => {
  for (const columns of [40, 60, 71, 72, 80, 120, 200]) {
    const parsed = parseConfig(["--help"], {}, { ...FACTS, columns });
    assert.ok("print" in parsed);
    const lines = parsed.print.split("\n");
    assert.ok(Math.max(...lines.map(({ length }) => length)) <= columns, `${columns} columns`);
    for (const group of [...FLAG_GROUPS, "Commands"]) assert.ok(lines.includes(`${group}:`), group);
    const words = parsed.print.replace(/\s+/g, " ");
    for (const policy of EVICTION_POLICIES) assert.ok(words.includes(policy), policy);
    assert.match(words, /--max-clients <count> maximum number of connections \(default: 10000\)/);
    assert.match(words, / serve Run .* ping Check .* bench Measure .* wal Verify, /);
  }
});

Deno.test("every choice of a flag is in its help", () => {
  const choices = {
    "admission": ADMISSIONS,
    "maxmemory-policy": EVICTION_POLICIES,
    "log-level": LOG_LEVELS,
    "inline-reply": ["auto", "resp", "text"],
    "text-dialect": ["mem-kv", "hld"],
    "fsync": ["always", "interval", "never"],
    "enable-debug-command": ["no", "local", "yes"],
  } as const;
  for (const [name, words] of Object.entries(choices)) {
    const { help, parse } = FLAGS[name as keyof typeof choices];
    for (const word of words) {
      assert.equal(parse(word), word);
      assert.match(help, new RegExp(`\\b${word}\\b`), name);
    }
  }
});

Deno.test("grantedMemoryBytes() uses a cgroup's limit only if it is below the machine's memory", () => {
  assert.equal(grantedMemoryBytes(512, 1000), 512);
  assert.equal(grantedMemoryBytes(0, 1000), 1000);
  assert.equal(grantedMemoryBytes(2 ** 63, 1000), 1000);
});

Deno.test("isLoopback() recognizes every spelling of loopback, and nothing else", () => {
  const near = ["127.0.0.1", "127.255.3.4", "::1", "[::1]", "::ffff:127.0.0.1", "localhost"];
  const far = ["0.0.0.0", "::", "128.0.0.1", "127.0.0.1.example.org", "127.1", "127.0.0.256", ""];
  for (const address of near) assert.equal(isLoopback(address), true, address);
  for (const address of [...far, "::ffff:10.0.0.1", "10.0.0.1"]) {
    assert.equal(isLoopback(address), false, address);
  }
});

Deno.test("parseConfig() rejects what the disk cache cannot be combined with", () => {
  for (
    const flags of [
      "--maxmemory-policy volatile-lru",
      "--maxmemory-policy noeviction",
      "--admission tinylfu",
      "--cluster nats://127.0.0.1",
    ]
  ) {
    const parsed = parseConfig(
      `--disk-cache 1gb ${flags}`.split(" "),
      {},
      { coreCount: 1, memoryBytes: 2 ** 32 },
    );
    assert.ok(
      "error" in parsed &&
        parsed.error.startsWith(`--disk-cache cannot be combined with ${flags.split(" ")[0]}`),
      flags,
    );
  }
});

Deno.test("Lua is preloaded unless memory is tight or --preload-lua decides", () => {
  const small = { ...FACTS, memoryBytes: 512 * MIB };
  assert.equal(accepted([]).preloadsLua, true);
  assert.equal(accepted(["--preload-lua", "no"]).preloadsLua, false);
  assert.equal(accepted([], {}, small).preloadsLua, false);
  assert.equal(accepted(["--maxmemory", "64mb"], {}, small).preloadsLua, true);
  assert.equal(accepted(["--preload-lua", "yes"], {}, small).preloadsLua, true);
});
