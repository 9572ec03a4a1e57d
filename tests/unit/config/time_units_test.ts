// Times with units, in flags, variables, rules, parameters and subcommands.
import assert from "node:assert/strict";
import { pingCommand } from "../../../src/cli/ping.ts";
import { environmentName, FLAG_NAMES, FLAGS } from "../../../src/config/flags.ts";
import { WITHOUT_FLAG } from "../../../src/config/plain_parameters.ts";
import { parseTtlRules } from "../../../src/config/ttl_rules.ts";
import { parseConfig } from "../../support/engine/parsed_config.ts";

const FACTS = { coreCount: 2, memoryBytes: 2 ** 33 };
/** A time and its value, by the unit at the end of a field's name. */
const SAMPLES = [
  [/Us$/, "0.5ms", 500],
  [/Ms(?:Max)?$/, "1.1s", 1100],
  [/S$/, "1.1H", 3960],
  [/Minutes$/, "2h", 120],
] as const;

Deno.test("every setting that is a time accepts a unit, from every source", () => {
  for (const [unit, text, value] of SAMPLES) {
    for (const name of FLAG_NAMES.filter((each) => unit.test(FLAGS[each].field))) {
      for (
        const result of [
          parseConfig([`--${name}`, text], {}, FACTS),
          parseConfig([], { [environmentName(name)]: text }, FACTS),
          parseConfig(["--config", "f"], {}, FACTS, () => ({ ok: `${name} ${text}` })),
        ]
      ) {
        assert.ok("ok" in result, JSON.stringify(result));
        assert.equal(Reflect.get(result.ok, FLAGS[name].field), value, name);
      }
    }
    for (const [cell, { names, live }] of Object.entries(WITHOUT_FLAG)) {
      if (unit.test(cell) && names.length > 0) assert.equal(live.read(text), value, cell);
    }
  }
});

Deno.test("a time is neither rounded nor allowed beyond its range", () => {
  for (const text of ["400ms", "1.5s", "1.5", "-1h", "1w", "1h30m", "h", "99999d"]) {
    assert.equal(FLAGS["default-ttl"].parse(text), undefined, text);
    assert.equal(parseTtlRules(`a*=${text}`), undefined, text);
  }
});

Deno.test("CONFIG SET names the units after a time that it cannot read", () => {
  const { read } = WITHOUT_FLAG.dedupDurationS.live;
  for (const text of ["1h30m", "60min", "1500ms"]) assert.match(`${read(text)}`, /multiple of 1s/);
  assert.equal(read("abc"), "argument couldn't be parsed into an integer");
});

Deno.test("TTL rules and subcommands take times with and without a unit", () => {
  const rules = parseTtlRules("a*=1h b*=090 c*=0s d*=0.5m")!;
  assert.deepEqual(rules.map(({ seconds }) => seconds), [3600, 90, 0, 30]);
  for (const text of ["2s", "2000"]) {
    const ping = pingCommand(() => {});
    ping.parseOptions(["--timeout", text]);
    assert.equal(ping.opts().timeout, 2000);
  }
});
