// Whatever CONFIG SET accepts loads again after CONFIG REWRITE.
import assert from "node:assert/strict";
import fc from "../../support/seeded_fast_check.ts";
import { parseCacheRules } from "../../../src/config/cache_rules.ts";
import {
  rewriteConfigFile,
  rewriteParameters,
  rewriteUsers,
} from "../../../src/config/config_rewrite.ts";
import { applyFileParameters } from "../../../src/config/file_parameters.ts";
import {
  listParameters,
  setParameters,
  withRedisParameters,
} from "../../../src/config/parameters.ts";
import { createSettingsMemory, Settings } from "../../../src/config/settings.ts";
import { COMPACT_BYTES_MIN, COMPACT_PERCENT } from "../../../src/limits.ts";
import { FSYNC_NAMES } from "../../../src/wal/wal_state.ts";
import { parseConfig } from "../../support/engine/parsed_config.ts";

/** The settings of a server that starts with this config file. */
function start(text: string, ...flags: string[]) {
  const facts = { coreCount: 2, memoryBytes: 2 ** 32 };
  const parsed = parseConfig(["--config", "a.conf", ...flags], {}, facts, () => ({ ok: text }));
  assert.ok("ok" in parsed, `${JSON.stringify(parsed)}\n${text}`);
  const config = parsed.ok, settings = new Settings(createSettingsMemory(config));
  const log = {
    fsync: FSYNC_NAMES.indexOf(config.fsync),
    intervalMs: config.fsyncIntervalMs,
    compactBytesMin: COMPACT_BYTES_MIN,
    compactPercent: COMPACT_PERCENT,
  };
  const applied = applyFileParameters(config, settings, log);
  assert.ok("idle" in applied, `${JSON.stringify(applied)}\n${text}`);
  const own = listParameters(settings, config, 2 * config.maxmemoryBytes, log);
  const parameters = withRedisParameters(own, settings).filter(({ set }) => set !== undefined);
  return {
    config,
    parameters,
    /** Rules may be reordered, and `maxmemory` is saved as it took effect. */
    values: () =>
      parameters.map(({ name, get, flagText = get }) => [name, flagText().split("\n").sort()]),
    rewrite() {
      const flags = new Map(
        own.flatMap(({ flag, get, flagText = get }) => flag ? [[flag, flagText()]] : []),
      );
      const withFlags = rewriteConfigFile(text, flags, `${config.maxmemoryDefaultBytes}`);
      return rewriteParameters(withFlags, config, settings, log);
    },
  };
}

const NUMBERS = "-2 -1 0 1 7 64 100 600 2mb 1.5GiB 2147483647 9007199254740993 9223372036854775807"
  .split(" ");
const WORDS =
  "yes NO auto resp everysec always never notice tinylfu allkeys-lfu allchannels KEA g$ swapdb hostname panic clients constructor"
    .split(" ");
const number = fc.constantFrom(...NUMBERS);
const joined = (part: fc.Arbitrary<string>, separator: string) =>
  fc.array(part, { minLength: 1, maxLength: 3 }).map((parts) => parts.join(separator));
const prefix = joined(fc.constantFrom(..."ab\"'#=:“„é😀\u200b\u200d\x85"), "");
const option = fc.constantFrom(
  "coalesce=3s",
  "max_age=1H",
  'persist="false"',
  "evict='0'",
  "field-ttl=１s",
);
const rules = joined(fc.tuple(prefix, option).map(([name, option]) => `${name}* ${option}`), "\n");
const limits = joined(
  fc.tuple(
    fc.constantFrom("normal", "replica", "pubsub"),
    number,
    number,
    fc.constantFrom("0", "9"),
  )
    .map((words) => words.join(" ")),
  " ",
);
const FILES = [
  "",
  "# no line ending",
  "lua-time-limit 9 # old name\r\nbusy-reply-threshold 8\r\nlua-time-limit '7'\r\nhz=20\r\nslave-priority 3",
  'client-output-buffer-limit normal 0 0 0\nclient-output-buffer-limit pubsub 1mb 0 0 normal 9mb 0 0\nnotify-keyspace-events ""\n',
  "appendfsync everysec\ntimeout: 5\nmaxmemory 1gb\ncache-rule a* coalesce=3s\ncache-rule b* evict=no\n",
];

Deno.test("every setting has the same value after CONFIG SET, CONFIG REWRITE and a restart", () => {
  const names = start("").parameters.filter(({ hasOneValue }) => !hasOneValue).map(({ name }) =>
    name
  );
  const word = fc.constantFrom("", '"5"', ...NUMBERS, ...WORDS), unchanged = new Set(names);
  const round = fc.tuple(
    fc.array(word, { minLength: 12, maxLength: 12, size: "max" }),
    rules,
    limits,
    fc.nat(4),
  );
  fc.assert(
    fc.property(fc.constantFrom(...FILES), fc.tuple(round, round), (text, rounds) => {
      for (const [words, rules, limits, skipped] of rounds) {
        const server = start(text);
        for (const [i, name] of names.entries()) {
          if (i % 5 === skipped) continue;
          const values = name === "cache-rule"
            ? [rules, ""]
            : name.endsWith("output-buffer-limit")
            ? [limits]
            // CONFIG REWRITE refuses a limit that holds no key.
            : name === "maxmemory"
            ? words.filter((word) => !/^"?\d{1,5}"?$/.test(word))
            : words;
          const isSet = values.some((value) =>
            setParameters(server.parameters, [[name, value]]) === null
          );
          if (isSet) unchanged.delete(name);
        }
        text = server.rewrite();
        const restarted = start(text);
        assert.deepEqual(restarted.values(), server.values());
        assert.equal(restarted.rewrite(), text);
      }
    }),
    { numRuns: 40 },
  );
  assert.deepEqual([...unchanged], [], "no generated value was accepted");
});

Deno.test("rewriteParameters() changes a line in place, and adds none for a default", () => {
  const server = start("lua-time-limit 9 # short\n");
  setParameters(server.parameters, [
    ["busy-reply-threshold", "12"],
    ["hz", "10"],
    ["slave-priority", "4"],
  ]);
  assert.equal(
    server.rewrite(),
    "lua-time-limit 12 # short\nmaxmemory-policy noeviction\nreplica-priority 4\n",
  );
});

Deno.test("a rewritten file keeps its eviction policy, even if a line of Redis's is added", () => {
  for (const text of ["", "persistence off\n", "daemonize no\n", "disk-cache 1gb\n"]) {
    const server = start(text);
    setParameters(server.parameters, [["hz", "20"]]);
    const { evictionPolicy, policyReason } = start(server.rewrite()).config;
    assert.deepEqual(
      [evictionPolicy, policyReason],
      [server.config.evictionPolicy, "as configured"],
    );
  }
});

Deno.test("rewriteUsers() saves the default user only if it has changed", () => {
  const user = (hash: string) => `user default on sanitize-payload #${hash} ~* &* +@all`;
  assert.equal(rewriteUsers("port 1\n", [user("aa")], "aa"), "port 1\n");
  assert.equal(rewriteUsers("port 1\n", [user("bb")], "aa"), `port 1\n${user("bb")}\n`);
});

Deno.test("cache rules accept the spellings of other settings", () => {
  const meaning = (text: string) => {
    const rules = parseCacheRules(text);
    if (typeof rules === "string") assert.fail(rules);
    return { ...rules.all[0], text: "" };
  };
  assert.deepEqual(
    meaning("a* MAX_AGE=1H coalesce=3S persist=false evict=0 pooled=ON"),
    meaning("a* max-age=1h coalesce=3s persist=no evict=no pooled=yes"),
  );
});

Deno.test("a flag that replaces the config file's rules causes a warning", () => {
  const warnings = (text: string, ...flags: string[]) =>
    start(text, ...flags).config.warnings.filter((line) => line.includes("replaces"));
  const flag = ["--cache-rule", "b* evict=no"], file = "cache-rule a* coalesce=1s\n";
  assert.deepEqual(warnings(file, ...flag), [
    '--cache-rule replaces all cache-rule lines of "a.conf"',
  ]);
  assert.deepEqual([...warnings(file), ...warnings("", ...flag)], []);
});
