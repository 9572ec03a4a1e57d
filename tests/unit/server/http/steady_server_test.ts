// The replacement of an HTTP listener.
import assert from "node:assert/strict";
import { HTTP_RETIRED_SWEEPS_MAX } from "../../../../src/limits.ts";
import { SteadyServer } from "../../../../src/server/http/steady_server.ts";
import { until } from "../../../support/polling.ts";

Deno.test("SteadyServer listens again while a retired server is still answering", async () => {
  const ends: (() => void)[] = [];
  const steady = new SteadyServer(() => {
    const { promise: finished, resolve } = Promise.withResolvers<void>();
    ends.push(resolve);
    return { finished, shutdown: () => finished };
  }, () => {});
  steady.renew();
  for (let i = 0; i < HTTP_RETIRED_SWEEPS_MAX; i++) steady.sweep();
  await until("it listens again", () => ends.length === 2);
  const stopped = steady.stop();
  for (const end of ends) end();
  await stopped;
  assert.equal(ends.length, 2);
});
