// Redis config files: the meaning of each directive, and those that are rejected or ignored.

import assert from "node:assert/strict";
import type { Config } from "../../../src/config/config.ts";
import { applyFileParameters } from "../../../src/config/file_parameters.ts";
import { createSettingsMemory, Settings } from "../../../src/config/settings.ts";
import { parseConfig } from "../../support/engine/parsed_config.ts";

function parse(text: string): ReturnType<typeof parseConfig> {
  const facts = { coreCount: 2, memoryBytes: 2 ** 33 };
  return parseConfig(["--config", "redis.conf"], {}, facts, () => ({ ok: text }));
}

function configOf(text: string): Config {
  const parsed = parse(text);
  assert.ok("ok" in parsed, `${text}: ${JSON.stringify(parsed)}`);
  return parsed.ok;
}

/** What the server's start makes of the parameters that are no flags. */
function started(text: string) {
  const config = configOf(text), settings = new Settings(createSettingsMemory(config));
  const log = { fsync: 1, intervalMs: 100, compactBytesMin: 1, compactPercent: 100 };
  const applied = applyFileParameters(config, settings, config.isPersistent ? log : null);
  return { settings, log, applied };
}

Deno.test("parseConfig() reads Redis's names, words and addresses", () => {
  const config = configOf(`
    bind * -::1
    timeout 30
    dir /var/lib/redis
    appendfsync everysec
    loglevel notice
    requirepass "with blank"
    maxmemory 100mb
    maxmemory-policy volatile-lru`);
  assert.deepEqual(config.hosts, ["0.0.0.0", "::1"]);
  assert.equal(config.idleTimeoutS, 30);
  assert.equal(config.dataDir, "/var/lib/redis");
  assert.equal(config.fsync, "interval");
  assert.equal(config.requirepass, "with blank");
  assert.deepEqual(config.notices, []);
  assert.equal(configOf("appendfsync no").fsync, "never");
});

Deno.test("parseConfig() keeps persistence on unless a Redis file disables both snapshots and the AOF", () => {
  for (
    const [text, isPersistent] of [
      ['save ""', false],
      ['save ""\nappendonly no', false],
      ['save ""\nappendonly yes', true],
      ['save ""\nsave 900 1', true],
      ['save ""\npersistence on', true],
      ["appendonly no", true],
    ] as const
  ) assert.equal(configOf(text).isPersistent, isPersistent, text);
});

Deno.test("parseConfig() reads port 0 as off, and requires client certificates, in a Redis file", () => {
  assert.equal(configOf("port 0").port, 0);
  const ports = configOf("timeout 0\nport 0\nunixsocket /tmp/redis.sock\ntls-port 0");
  assert.deepEqual([ports.port, ports.tlsPort, ports.tlsAuthClients], [null, null, "no"]);
  const files = "tls-port 6380\ntls-cert-file a\ntls-key-file b\ntls-ca-cert-file c";
  assert.equal(configOf(`timeout 0\n${files}`).tlsAuthClients, "yes");
  assert.equal(configOf(`timeout 0\n${files}\ntls-auth-clients no`).tlsAuthClients, "no");
  assert.match(JSON.stringify(parse(files)), /clients need no certificate/);
});

Deno.test("parseConfig() rejects Redis directives that cannot be ignored", () => {
  for (const name of ["include", "rename-command", "replicaof", "slaveof"]) {
    const parsed = parse(`port 1\n${name} a b`);
    assert.ok("error" in parsed, name);
    assert.match(parsed.error, new RegExp(`line 2: "${name}": `));
  }
  for (const name of ["constructor", "bnid", "save-"]) {
    assert.match(JSON.stringify(parse(`${name} 1`)), /unknown setting/);
  }
});

Deno.test("applyFileParameters() sets what CONFIG SET would, and names what has no effect", () => {
  const { settings, log, applied } = started(`
    databases 16
    daemonize yes
    masterauth "secret"
    activedefrag yes
    hz 50
    save 900 1
    slowlog-max-len 7
    auto-aof-rewrite-min-size 64mb
    locale-collate ""
    client-output-buffer-limit normal 0 0 0
    client-output-buffer-limit pubsub 64mb 8mb 60`);
  assert.deepEqual(applied, {
    idle: ["daemonize", "masterauth", "activedefrag"],
  });
  assert.equal(settings.slowLogEntriesMax, 7);
  assert.equal(log.compactBytesMin, 64 * 1024 ** 2);
  assert.equal(settings.subscriberOutputBytesMax, 64 * 1024 ** 2);
  assert.equal(settings.clientOutputBytesMax, 256 * 1024 ** 2);
});

Deno.test("the settings of Redis 8.10 and 8.12 and of Valkey 9.2 are ignored, except for a preload", () => {
  const lines = [
    'backupdirname "backupdir"',
    "backup-sealed-ttl 0",
    "off-cpu-tracking yes",
    "hash-min-template-entries 0",
    "hash-max-template-entries 0",
    "hash-rdb-load-min-template-entries 0",
    "hash-rdb-load-max-template-entries 0",
    "hash-rdb-load-template-disassembly-threshold 0",
    "repl-compression no",
    "repl-throttling-enabled no",
  ];
  assert.deepEqual(started([...lines, "rdbcompression lz4"].join("\n")).applied, {
    idle: lines.map((line) => line.split(" ")[0]),
  });
  assert.match(JSON.stringify(started("rdbcompression gzip").applied), /line 1: rdbcompression: /);
  const { applied } = started("preload-file rdb:/backup/dump.rdb");
  assert.match(JSON.stringify(applied), /line 1: preload-file: .*mayfly import/);
});

Deno.test("applyFileParameters() reports the line of an invalid value", () => {
  assert.deepEqual(started("port 1\nslowlog-max-len many").applied, {
    error: "line 2: slowlog-max-len: argument couldn't be parsed into an integer",
  });
  assert.match(JSON.stringify(started("cluster-enabled yes").applied), /line 1: cluster-enabled: /);
  assert.match(JSON.stringify(started("loadmodule /a/own.so").applied), /line 1: loadmodule: /);
  const without = started('save ""\nauto-aof-rewrite-percentage 50').applied;
  assert.deepEqual(without, { idle: ["auto-aof-rewrite-percentage"] });
});
