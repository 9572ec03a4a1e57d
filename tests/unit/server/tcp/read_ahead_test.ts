// Input that arrives while replies wait is read within bounds, and delivered complete and in order.
import assert from "node:assert/strict";
import { READ_AHEAD_PIECE_BYTES, ReadAhead } from "../../../../src/server/tcp/read_ahead.ts";
import { randomFrom } from "../../../support/store/store_access.ts";

/** A socket on which the test says when something comes. */
class TestSource {
  #into: Uint8Array | null = null;
  #resolve!: (count: number) => void;
  #reject!: (error: unknown) => void;

  get isAsked(): boolean {
    return this.#into !== null;
  }

  read(into: Uint8Array): Promise<number> {
    assert.equal(this.#into, null, "one read at a time");
    assert.ok(into.length > 0, "a read of nothing would be taken for the end");
    this.#into = into;
    return new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
  }

  /** Gives how many of the bytes there was room for. */
  async give(bytes: Uint8Array): Promise<number> {
    const count = Math.min(bytes.length, this.#into!.length);
    this.#into!.set(bytes.subarray(0, count));
    this.#into = null;
    this.#resolve(count);
    await settled();
    return count;
  }

  async fail(error: unknown): Promise<void> {
    this.#into = null;
    this.#reject(error);
    await settled();
  }
}

async function settled(): Promise<void> {
  for (let turns = 0; turns < 10; turns++) await Promise.resolve();
}

Deno.test("ReadAhead returns all input in order, whenever it was read", async () => {
  const random = randomFrom(20);
  const source = new TestSource(), ahead = new ReadAhead(source, () => true);
  let sent = 0, got = 0, reads = 0;
  const into = new Uint8Array(50_000);
  let coming: Promise<void> | null = null;
  for (let step = 0; step < 3000; step++) {
    const choice = random.below(10);
    // Its reader does one thing at a time.
    if (choice < 2 && coming === null) ahead.start();
    else if (choice < 6 && source.isAsked) {
      const bytes = Uint8Array.from(
        { length: 1 + random.below(random.below(4) === 0 ? 100_000 : 1000) },
        (_, i) => (sent + i) % 251,
      );
      sent += await source.give(bytes);
    } else if (coming === null) {
      ahead.stop();
      const wanted = into.subarray(0, 1 + random.below(into.length));
      coming = ahead.read(wanted).then((count) => {
        assert.ok(count > 0);
        for (let i = 0; i < count; i++) assert.equal(wanted[i], (got + i) % 251);
        got += count;
        reads++;
        coming = null;
      });
      await settled();
    }
  }
  assert.ok(reads > 100 && got > 100_000, `${reads} reads of ${got} bytes`);
  assert.ok(ahead.bytes >= sent - got);
});

Deno.test("ReadAhead stops at its limit, resumes on request, and reports the end of input last", async () => {
  let isAllowed = true;
  const source = new TestSource(), ahead = new ReadAhead(source, () => isAllowed);
  assert.ok(ahead.isIdle);
  ahead.start();
  isAllowed = false;
  await source.give(new Uint8Array(10).fill(1));
  assert.ok(!source.isAsked, "nothing more is read");
  assert.equal(ahead.bytes, READ_AHEAD_PIECE_BYTES);
  isAllowed = true;
  ahead.start();
  await source.give(new Uint8Array(10).fill(2));
  await source.give(new Uint8Array(0));
  assert.ok(!source.isAsked, "nothing comes after the end");
  const into = new Uint8Array(15);
  assert.equal(await ahead.read(into), 15);
  assert.deepEqual([into[0], into[9], into[10]], [1, 1, 2]);
  assert.equal(await ahead.read(into), 5);
  assert.equal(await ahead.read(into), 0);
  assert.equal(await ahead.read(into), 0, "and again");
});

Deno.test("ReadAhead returns the input before an error, and then the error", async () => {
  const source = new TestSource(), ahead = new ReadAhead(source, () => true);
  ahead.start();
  await source.give(new Uint8Array(3));
  await source.fail(new Error("reset"));
  assert.equal(await ahead.read(new Uint8Array(10)), 3);
  await assert.rejects(ahead.read(new Uint8Array(10)), /reset/);
});
