// Arbitrary text in flags, variables and files yields a configuration or an error, never a throw.
import assert from "node:assert/strict";
import fc from "../../support/seeded_fast_check.ts";
import { environmentName, type FlagName, FLAGS } from "../../../src/config/flags.ts";
import { parseConfig } from "../../support/engine/parsed_config.ts";

const HOST = { coreCount: 2, memoryBytes: 2 ** 31 };
const name = fc.constantFrom(...Object.keys(FLAGS) as FlagName[]);
const value = fc.oneof(
  fc.constantFrom(
    ..."0 -1 1gb yes off always 1e9 99999999999999999999 NaN [ ::1 a:b \" 'x \\ nats:// http://[ 50% %"
      .split(" "),
  ),
  fc.string({ maxLength: 12 }),
);

Deno.test("parseConfig() accepts or rejects any text for any setting, from any source", () => {
  fc.assert(
    fc.property(name, value, fc.constantFrom(" ", ": ", " = ", ""), (name, value, between) => {
      const readFile = () => ({ ok: `${name}${between}${value}\n` });
      for (
        const parsed of [
          parseConfig([`--${name}`, value], {}, HOST),
          parseConfig([`--${name}=${value}`], {}, HOST),
          parseConfig([], { [environmentName(name)]: value }, HOST),
          parseConfig(["--config", "file"], {}, HOST, readFile),
        ]
      ) {
        if ("error" in parsed) assert.ok(parsed.error.length > 0);
      }
    }),
    { numRuns: 1000 },
  );
});
