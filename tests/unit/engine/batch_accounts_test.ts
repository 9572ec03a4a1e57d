// The cost of timing commands. A clock read takes as long as a short command.
import assert from "node:assert/strict";
import { latin1 } from "../../../src/bytes/latin1.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";

const COMMANDS = 100, PIPELINES = 100;

/** Runs a pipeline many times; gives how often the clock was looked at in the run that did so least. */
function leastLooksFor(path: EnginePath, command: string, reply: string): number {
  const { now } = performance, pipeline = command.repeat(COMMANDS);
  let looks = 0, leastLooks = Infinity;
  performance.now = () => {
    looks++;
    return now.call(performance);
  };
  try {
    // Behind a pipeline that was held up each command is timed by itself.
    for (let i = 0; i < PIPELINES; i++) {
      looks = 0;
      assert.equal(path.replies(pipeline), reply.repeat(COMMANDS));
      leastLooks = Math.min(leastLooks, looks);
    }
  } finally {
    performance.now = now;
  }
  return leastLooks;
}

Deno.test("a slow log of all commands reads the clock a few times per pipeline, not per command", () => {
  const path = new EnginePath(), { settings, slowLog } = path.engine.services;
  settings.slowLogSlowerThanUs = 0;
  const command = "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n";
  const leastLooks = leastLooksFor(path, command, "+OK\r\n");
  assert.ok(leastLooks < COMMANDS / 10, `${leastLooks} looks for ${COMMANDS} commands`);
  const { entries } = slowLog.answer({ before: Infinity, newest: COMMANDS, resets: false });
  assert.equal(entries.length, COMMANDS);
});

Deno.test("short scripts of a pipeline are timed together, and a long one among them by itself", async () => {
  const path = new EnginePath(), short = 'EVAL "return 1" 0\r\n';
  await path.lateReplies(short);
  const leastLooks = leastLooksFor(path, short, ":1\r\n");
  assert.ok(leastLooks < COMMANDS / 5, `${leastLooks} looks for ${COMMANDS} scripts`);
  const long = 'EVAL "for i = 1, 2e7 do end return 2" 0\r\n';
  const began = performance.now();
  assert.equal(path.replies(short.repeat(9) + long + short), `${":1\r\n".repeat(9)}:2\r\n:1\r\n`);
  const elapsedUs = (performance.now() - began) * 1000;
  const { entries } = path.engine.services.slowLog.answer({
    before: Infinity,
    newest: COMMANDS,
    resets: false,
  });
  const ofLong = entries.filter(({ args }) => latin1(args[1]).includes("2e7"));
  assert.equal(ofLong.length, 1);
  assert.ok(ofLong[0].durationUs > elapsedUs / 2, `${ofLong[0].durationUs} of ${elapsedUs} µs`);
});

Deno.test("the slow log names a command on a large value among the fast commands of a pipeline", () => {
  const path = new EnginePath(), { settings, slowLog } = path.engine.services;
  const fast = "SET k v\r\n".repeat(COMMANDS);
  const commands = [
    ["BITCOUNT k", "BITPOS k 1", "COPY k a", "RENAME a b", "RENAMENX b c", "MOVE c 1"],
    ["LPOP l 9", "RPOP l 9", "ZPOPMIN z 9", "ZPOPMAX z 9"],
    ["XAUTOCLAIM s g c 0 0", "XGROUP DELCONSUMER s g c", "XGROUP DESTROY s g"],
  ].flat();
  settings.slowLogSlowerThanUs = 1000;
  const { now } = performance;
  let nowMs = 0, stepMs = 0;
  performance.now = () => nowMs += stepMs;
  try {
    for (const command of commands) {
      // After a slow batch every command is timed. In a batch of fast commands the clock stands still.
      stepMs = 0;
      path.replies(fast);
      slowLog.answer({ before: Infinity, newest: 0, resets: true });
      stepMs = 2;
      path.replies(`${fast}${command}\r\n`);
      const { entries } = slowLog.answer({ before: Infinity, newest: COMMANDS, resets: false });
      assert.deepEqual(entries.map(({ args }) => args.map((arg) => latin1(arg)).join(" ")), [
        command,
      ]);
    }
  } finally {
    performance.now = now;
  }
});
