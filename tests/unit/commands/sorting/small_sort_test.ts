// The fast path of SORT agrees with the general one, which `GET #` selects.
import assert from "node:assert/strict";
import { EngineClient } from "../../../support/engine/engine_client.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";

const OPTIONS = [
  "ASC",
  "DESC",
  "ALPHA",
  "ALPHA DESC",
  "LIMIT 2 3",
  "DESC LIMIT 30 -1",
  "LIMIT 0 0",
];
const ELEMENTS: readonly ((i: number) => string)[] = [
  (i) => `${i * 7 % 37 - 9}`,
  (i) => `${i % 3}.${"0".repeat(i % 7)}`,
  (i) => `same prefix ${i * 7 % 37}`,
  (i) => i === 0 ? "x".repeat(20_000) : `${i}`,
];

Deno.test("SORT of a few elements returns and stores the same as with GET #", async () => {
  const client = new EngineClient(new EnginePath().engine);
  const run = (lines: string[]) => client.pipeline(lines.map((line) => line.split(" ")));
  const sort = (rest: string) =>
    run([`SORT ${rest}`, `SORT_RO ${rest}`, `SORT ${rest} STORE to`, "LRANGE to 0 -1", "DEL to"]);
  for (const length of [1, 9, 32, 33]) {
    for (const elementAt of ELEMENTS) {
      const elements = Array.from({ length }, (_, i) => elementAt(i));
      await client.pipeline([
        ["DEL", "l", "s", "z"],
        ["LPUSH", "l", ...elements],
        ["SADD", "s", ...elements],
        ["ZADD", "z", ...elements.flatMap((element, i) => [`${i}`, element])],
      ]);
      for (const rest of OPTIONS.flatMap((each) => [`l ${each}`, `s ${each}`, `z ${each}`])) {
        assert.deepEqual(await sort(rest), await sort(`${rest} GET #`), rest);
      }
    }
  }
});
