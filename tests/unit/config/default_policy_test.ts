// The settings that decide the eviction policy, in their order.
import assert from "node:assert/strict";
import { parseConfig } from "../../support/engine/parsed_config.ts";

const CLUSTER = ["--cluster", "nats://127.0.0.1:4222"];

function choiceOf(file: string, ...flags: string[]): string {
  const facts = { coreCount: 2, memoryBytes: 2 ** 33 };
  const parsed = parseConfig(["--config", "a.conf", ...flags], {}, facts, () => ({ ok: file }));
  assert.ok("ok" in parsed, JSON.stringify(parsed));
  assert.doesNotMatch(parsed.ok.warnings.join(), /policy/);
  return `${parsed.ok.evictionPolicy}, ${parsed.ok.policyReason}`;
}

Deno.test("a named policy wins over all other settings", () => {
  const named = ["--maxmemory-policy", "allkeys-lfu"];
  assert.equal(choiceOf('save ""\ndisk-cache 1gb', ...named), "allkeys-lfu, as configured");
  assert.equal(choiceOf('save ""\nmaxmemory-policy volatile-lru'), "volatile-lru, as configured");
});

Deno.test("a disk cache means allkeys-lru, even beside a Redis file", () => {
  const expected = "allkeys-lru, because the disk cache is on";
  assert.equal(choiceOf("appendonly yes", "--disk-cache", "1gb"), expected);
  assert.equal(choiceOf("disk-cache 0"), "volatile-lru, the default");
});

Deno.test("a directive that only Redis has means noeviction, even without persistence", () => {
  for (const line of ['save ""', "appendonly yes", "bind 127.0.0.1", "daemonize no", "hz 10"]) {
    const [directive] = line.split(" ");
    assert.equal(
      choiceOf(`port 6380\n${line}\ntimeout 0`, "--persistence", "off"),
      `noeviction, as in Redis, because the config file has Redis's directive ${directive}`,
    );
  }
});

Deno.test("mayfly's own flags and parameters make no Redis file", () => {
  const file = "port 6380\nmaxmemory 1gb\nslowlog-max-len 5\nauto-aof-rewrite-percentage 50\n" +
    "client-output-buffer-limit pubsub 1mb 0 0\nuser app on >secret ~* +@all";
  assert.equal(choiceOf(file), "volatile-lru, the default");
});

Deno.test("persistence off means allkeys-lru, but not in a cluster", () => {
  assert.equal(choiceOf("persistence off"), "allkeys-lru, because persistence is off");
  assert.equal(choiceOf("persistence off", ...CLUSTER), "volatile-lru, the default");
  assert.equal(choiceOf("", ...CLUSTER), "volatile-lru, the default");
});
