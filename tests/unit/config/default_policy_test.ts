// The settings that decide the eviction policy, in their order.
import assert from "node:assert/strict";
import { parseConfig } from "../../support/engine/parsed_config.ts";

const CLUSTER = ["--cluster", "nats://127.0.0.1:4222"];
const FACTS = { coreCount: 2, memoryBytes: 2 ** 33 };

function choiceOf(file: string, ...flags: string[]): string {
  const parsed = parseConfig(["--config", "a.conf", ...flags], {}, FACTS, () => ({ ok: file }));
  assert.ok("ok" in parsed, JSON.stringify(parsed));
  assert.doesNotMatch(parsed.ok.warnings.join(), /policy/);
  return `${parsed.ok.evictionPolicy}, ${parsed.ok.policyReason}`;
}

Deno.test("a named policy wins over all other settings", () => {
  const named = ["--maxmemory-policy", "allkeys-lfu"];
  assert.equal(choiceOf('save ""\ndisk-cache 1gb', ...named), "allkeys-lfu, as configured");
  assert.equal(choiceOf('save ""\nmaxmemory-policy volatile-lru'), "volatile-lru, as configured");
});

Deno.test("a disk cache means allkeys-lru", () => {
  const expected = "allkeys-lru, because the disk cache is on";
  assert.equal(choiceOf("default-ttl 1h", "--disk-cache", "1gb"), expected);
  assert.equal(choiceOf("disk-cache 0"), "noeviction, the default");
});

Deno.test("a disk cache beside a Redis file needs a named policy", () => {
  const flags = ["--config", "a.conf", "--disk-cache", "1gb"];
  const parsed = parseConfig(flags, {}, FACTS, () => ({ ok: "appendonly yes" }));
  assert.ok("error" in parsed);
  assert.match(parsed.error, /noeviction \(as in Redis, .* appendonly\): it needs allkeys-lru/);
});

Deno.test("a default TTL means volatile-lru, but a TTL rule does not", () => {
  assert.equal(choiceOf("default-ttl 1h"), "volatile-lru, because of the default TTL");
  assert.equal(choiceOf("default-ttl 1h", ...CLUSTER), "volatile-lru, because of the default TTL");
  assert.match(choiceOf("default-ttl 1h\npersistence off"), /^allkeys-lru/);
  assert.match(choiceOf("default-ttl 1h\nhz 10"), /^noeviction/);
  assert.equal(choiceOf("ttl-rule llm:*=1h"), "noeviction, the default");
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
  assert.equal(choiceOf(file), "noeviction, the default");
});

Deno.test("persistence off means allkeys-lru, but not in a cluster", () => {
  assert.equal(choiceOf("persistence off"), "allkeys-lru, because persistence is off");
  assert.equal(choiceOf("persistence off", ...CLUSTER), "noeviction, the default");
  assert.equal(choiceOf("", ...CLUSTER), "noeviction, the default");
});
