// Streams take turns with a worker's other clients.
import assert from "node:assert/strict";
import { ReadPacer } from "../../../src/proxy/read_pacer.ts";

Deno.test("ReadPacer admits eight readers per turn, in order of arrival", async () => {
  let turns = 0;
  const wait = () => new Promise<void>((resolve) => setTimeout(() => (turns++, resolve())));
  const pacer = new ReadPacer({ wait }), readers = Array.from({ length: 30 }, (_, i) => i);
  const admittedIn = await Promise.all(readers.map(async () => (await pacer.admit(), turns)));
  assert.deepEqual(admittedIn, readers.map((i) => Math.floor(i / 8)));
});
