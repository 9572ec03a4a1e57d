// The server log with a reader that stalls.
import assert from "node:assert/strict";
import { LogStream } from "../../../src/process/log_stream.ts";

Deno.test("LogStream keeps the order, bounds what waits, and reports what it dropped", async () => {
  const stall = Promise.withResolvers<void>();
  let text = "";
  const stream = new LogStream({
    writeSync: (more) => void (text += more),
    write: (more) => stall.promise.then(() => void (text += more)),
  });
  stream.onDropped = (count) => stream.write(`dropped ${count}\n`);
  stream.write("start\n");
  assert.equal(text, "start\n");
  stream.writeInBackground();
  for (let i = 0; i < 5000; i++) stream.write(`${i} ${"x".repeat(1000)}\n`);
  stall.resolve();
  await stream.flush();
  const lines = text.trimEnd().split("\n").slice(1), last = lines.pop();
  assert.ok(lines.length < 1100, `${lines.length} lines`);
  assert.deepEqual(lines.map((line) => parseInt(line)), lines.map((_, i) => i));
  assert.equal(last, `dropped ${5000 - lines.length}`);
});
