// Warnings about flags that have no effect.
import assert from "node:assert/strict";
import { benchCommand } from "../../../src/cli/bench/bench.ts";
import { idleOptionWarnings } from "../../../src/cli/idle_options.ts";
import { parseConfig } from "../../support/engine/parsed_config.ts";

const FACTS = { coreCount: 2, memoryBytes: 2 ** 33 };
const PROXY = "--proxy http://127.0.0.1:1";
const CLUSTER = "--cluster 127.0.0.1:1";
const TLS = "--tls-port 1 --tls-cert-file c --tls-key-file k";

function warningsOf(line: string, env = {}, file = "") {
  const result = parseConfig(line.split(" ").filter(Boolean), env, FACTS, () => ({ ok: file }));
  assert.ok("ok" in result, JSON.stringify(result));
  return result.ok.warnings.filter((each) => each.includes("no effect"));
}

Deno.test("a flag gets a warning only where it has no effect", () => {
  for (
    const [flag, idle, effective] of [
      ["--consistency quorum", "", CLUSTER],
      ["--cluster-forward yes", "", CLUSTER],
      ["--host ::1", "--port off --http-port off --unix-socket s", ""],
      ["--unix-socket-perm 700", "", "--unix-socket s"],
      ["--dashboard-readonly yes", "--http-port off", ""],
      ["--http-cors *", "--http-port off", `--http-port off ${PROXY}`],
      [PROXY, "--proxy-port off", ""],
      ["--proxy-ttl 1h", "", PROXY],
      ["--proxy-ttl 1h", `${PROXY} --proxy-record r`, PROXY],
      ["--proxy-record-header x-a", PROXY, `${PROXY} --proxy-rerecord r`],
      ["--proxy-connect-timeout 1", `${PROXY} --proxy-replay r`, `${PROXY} --proxy-record r`],
      ["--admission tinylfu", "", PROXY],
      ["--admission tinylfu", `${PROXY} --maxmemory-policy volatile-ttl`, "--default-ttl 1h"],
      ["--lfu-decay-time 1", "", "--maxmemory-policy volatile-lfu"],
      ["--disk-cache-dir d", "", "--disk-cache 1gb"],
      ["--fsync always", "--persistence off", ""],
      ["--fsync always", CLUSTER, ""],
      ["--snapshot-age 5m", "--persistence off", CLUSTER],
      ["--persistence off", CLUSTER, ""],
      ["--fsync-interval-ms 5", "--fsync never", ""],
      ["--data-dir d", "--persistence off", "--persistence off --disk-cache 1gb"],
      ["--tls-auth-clients no", "", TLS],
      ["--tls-ca-cert-file a", `${TLS} --tls-auth-clients no`, `${TLS} --tls-auth-clients yes`],
    ]
  ) {
    const warning = RegExp(`^${flag.split(" ")[0]} has no effect .+$`);
    assert.match(warningsOf(`${flag} ${idle}`).join("\n"), warning);
    assert.deepEqual(warningsOf(`${flag} ${effective}`), []);
  }
});

Deno.test("variables and file lines get warnings too, unless templates have them", () => {
  const env = { MAYFLY_CONSISTENCY: "all", MAYFLY_DATA_DIR: "/data", MAYFLY_PROXY_PASSWORD: "p" };
  const file = 'save ""\nappendfsync everysec\ncluster-group 2';
  assert.deepEqual(warningsOf("--config f", env, file), [
    "--cluster-group, --consistency have no effect without --cluster",
  ]);
});

Deno.test("a subcommand's flag gets a warning only where it has no effect", () => {
  const warnings = (line: string) => {
    const command = benchCommand({ print() {}, warn() {}, columns: 80, progress: null });
    command.parseOptions(line.split(" "));
    return idleOptionWarnings(command);
  };
  assert.deepEqual(warnings("--ttl 1h --pipeline 2"), ["--ttl has no effect without --seconds"]);
  assert.deepEqual(warnings("--ttl 1h --pipeline 2 --seconds 1m"), [
    "--pipeline has no effect with --seconds",
  ]);
});
