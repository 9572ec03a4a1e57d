// Time slicing of concurrent long commands: other clients wait for only one slice at a time.
import assert from "node:assert/strict";
import { continueInTimeSlices } from "../../../src/commands/context/turns.ts";
import type { Services } from "../../../src/commands/services.ts";
import { untilDone } from "../../../src/runtime/pacing.ts";
import type { Session } from "../../../src/session.ts";

Deno.test("continueInTimeSlices() resumes one of several commands each time other clients have been served", async () => {
  const log: string[] = [];
  const services = {
    reportAlive: () => {},
    yieldToClients: () => Promise.resolve().then(() => void log.push("others")),
  } as Partial<Services> as Services;
  const gone = { isClosing: true } as Session, there = { isClosing: false } as Session;
  const run = (name: string, steps: number, session = there) => {
    const step = () => {
      log.push(name);
      return --steps === 0;
    };
    // No time at all: each step is a turn.
    return continueInTimeSlices(services, session, untilDone(step), 0);
  };
  await Promise.all([run("a", 3), run("b", 1), run("-", 5, gone), run("c", 2)]);
  assert.equal(log.filter((each) => each !== "others").join(""), "abcaca");
  for (let i = 1; i < log.length; i++) {
    assert.ok(log[i] === "others" || log[i - 1] === "others", log.join(" "));
  }
  await run("later", 1);
  assert.equal(log.at(-1), "later");
});
