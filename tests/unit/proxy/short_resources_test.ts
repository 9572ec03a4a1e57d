// Requests that meet full buffers, a slow or failing store, or a call that they must not share.
import assert from "node:assert/strict";
import { PROXY_BUFFERED_BYTES_MAX } from "../../../src/limits.ts";
import {
  BUFFER_WAIT_MS_MAX,
  PIECE_BYTES_MAX,
  SHORT_HIT_BYTES_MAX,
} from "../../../src/proxy/resources/proxy_limits.ts";
import { KINDS, question, Simulation } from "../../support/proxy/simulation/simulation.ts";
import { VersionSimulation } from "../../support/proxy/simulation/version_simulation.ts";

function simulate(title: string, run: (s: Simulation) => Promise<void>): void {
  Deno.test(title, async () => {
    const s = new Simulation();
    await run(s);
    await s.finish();
  });
}

for (const kind of KINDS) {
  simulate(`a miss passes through while the buffers are full: ${kind}`, async (s) => {
    s.store.delayMs = () => 10;
    const asking = s.ask(question(kind, "1"));
    if (kind !== "batch") await asking;
    s.fillBuffers(true);
    const client = await asking;
    await s.clock.advance(2 * BUFFER_WAIT_MS_MAX);
    await s.finish();
    assert.match(client.cache, /bypass.*memory/);
    assert.equal(client.text, s.model.calls[0].text);
  });

  for (const operation of ["read", "claim"]) {
    simulate(
      `a client that leaves during a slow ${operation} causes no model call: ${kind}`,
      async (s) => {
        for (const isDown of [false, true]) {
          s.store.delayMs = (name) => name === operation ? 400 : 0;
          const client = await s.ask(question(kind, "1"));
          s.store.isDown = () => isDown;
          client.leave();
          await s.clock.advance(10_000);
        }
        assert.equal(s.model.calls.length, 0);
      },
    );
  }
}

simulate("a large answer still hits while the buffers are full", async (s) => {
  const large = { ...question("whole", "1"), max_tokens: 2 * SHORT_HIT_BYTES_MAX };
  await s.ask(large);
  s.model.calls[0].answer();
  await s.clock.advance(100);
  s.fillBuffers(true);
  const client = await s.ask(large);
  await s.clock.advance(100);
  assert.deepEqual([client.cache, client.text], ["hit", s.model.calls[0].text]);
});

simulate("the answer to a batch is relayed as it arrives if it exceeds the buffers", async (s) => {
  const client = await s.ask({ input: ["1"], max_tokens: 4 * PIECE_BYTES_MAX });
  const [call] = s.model.calls;
  s.fillBuffers(true);
  for (let i = 0; i < 40; i++) {
    if (call.sent !== call.text) call.step();
    await s.clock.advance(1);
  }
  assert.ok(client.text === call.text);
  await s.finish();
  assert.equal(s.store.values.size, 0);
});

simulate("a batch sends its own inputs without waiting for another call's", async (s) => {
  await s.ask(question("batch", "1"));
  await s.ask(question("batch", "1", "2"));
  assert.deepEqual(s.model.calls.map(({ question }) => question.input), [["1"], ["2"]]);
});

simulate("a request after FLUSHALL does not share a call from before it", async (s) => {
  await s.ask(question("whole", "1"));
  s.store.flush();
  await s.ask(question("whole", "1"));
  await s.clock.advance(300);
  assert.equal(s.model.calls.length, 2);
});

simulate("a request does not share a call that has begun to fail", async (s) => {
  await s.ask(question("whole", "1"));
  s.model.calls[0].head(500);
  await s.ask(question("stream", "2"));
  s.model.calls[1].head().send('data: {"error":"overloaded"}\n\n');
  await s.ask(question("whole", "1"));
  await s.ask(question("stream", "2"));
  await s.clock.advance(100);
  assert.equal(s.model.calls.length, 4);
});

simulate("a client gets the last event of a stream that the model leaves open", async (s) => {
  const client = await s.ask(question("stream", "1"));
  const [call] = s.model.calls;
  call.step(2);
  await s.clock.advance(500);
  while (call.sent !== call.text) call.step();
  await s.clock.advance(500);
  assert.equal(client.text, call.text);
});

simulate("a request passes through if the store fails after its lookup", async (s) => {
  s.store.isDown = () => s.store.operations.includes("claim");
  const client = await s.ask(question("whole", "1"));
  s.model.calls[0].answer();
  await s.clock.advance(100);
  assert.match(client.cache, /bypass.*store/);
});

Deno.test("large cached rows that a batch has let go during its call are read again", async () => {
  using s = new VersionSimulation(
    "/rows",
    undefined,
    "--proxy-cache-rows",
    "/rows input=y",
  );
  const answerOf = ({ input }: { input: string[] }): object => ({
    y: input.map((row) => row.repeat(row < "c" ? PROXY_BUFFERED_BYTES_MAX / 30 : 1)),
  });
  const requests = s.answerWith(answerOf);
  await s.post({ input: ["a", "b"] });
  for (const row of ["c", "d"]) {
    const request = { input: ["a", "b", row] };
    if (row === "d") s.onAnswer = () => s.store.values.clear();
    await s.post(request);
    assert.ok(s.last.text === JSON.stringify(answerOf(request)));
  }
  assert.deepEqual(requests.map(({ input }) => input.join("")), ["ab", "ac", "ad", "b"]);
});
