// suite: long
// Streams compared with a model, while leaves split, merge and are moved by compaction.
// MAYFLY_TEST_SEED repeats a run.
import assert from "node:assert/strict";
import { readStreamId, StreamId } from "../../src/bytes/stream_id.ts";
import { hasLazyFreeWork } from "../../src/store/memory/lazy_free.ts";
import { entries, type KeyRange, type Stream } from "../../src/store/store.ts";
import {
  openStore,
  type Random,
  randomFrom,
  type StoreAccess,
} from "../support/store/store_access.ts";
import { checkInvariants } from "../support/store/store_invariants.ts";
import { SEED } from "../support/seed.ts";

const LABEL = `MAYFLY_TEST_SEED=${SEED}`;
const encoder = new TextEncoder();

function idOf(text: string): StreamId {
  const id = new StreamId(), bytes = encoder.encode(text);
  assert.ok(readStreamId(id, bytes, 0, bytes.length) !== 0, text);
  return id;
}

/** A group's pending entries by ID, with the consumer's name and the delivery count. */
type PendingModel = Map<string, readonly [consumer: string, deliveries: number]>;

class StreamUnderTest {
  readonly stream: Stream;
  readonly key: KeyRange;
  /** In ID order, since IDs are added in ascending order. */
  readonly entries = new Map<string, Uint8Array>();
  readonly groups = new Map<string, PendingModel>();
  #ms = 2 ** 32 - 5;
  #seq = 0;

  constructor(readonly access: StoreAccess, name: string) {
    this.stream = access.store.createStream();
    this.key = access.key(name);
  }

  change<T>(change: (stream: Stream) => T): T {
    const { access: { store }, stream, key } = this, shard = this.access.shardOf(key);
    store.lockWrite(shard);
    const ref = entries.findKey(shard, key);
    if (ref !== 0) stream.openForWrite(shard, ref, shard.slot, key.hash);
    else {
      assert.ok(stream.prepare(shard, key, 0));
      stream.link(key, 0);
    }
    const result = change(stream);
    store.unlockWrite(shard);
    return result;
  }

  add(random: Random, bytes: number): void {
    const isNext = random.below(3) === 0;
    this.#ms += isNext ? 1 + random.below(3) : 0;
    // Use sequence numbers beyond 32 bits too.
    this.#seq = isNext ? random.below(3) * 0x7fffffff : this.#seq + 1 + random.below(2) * 2 ** 31;
    const text = `${this.#ms}-${this.#seq}`, content = random.bytes(bytes);
    assert.ok(this.change((stream) => stream.add(idOf(text), content, bytes)), LABEL);
    this.entries.set(text, content);
  }

  remove(first: string, last: string): void {
    const from = idOf(first), to = idOf(last);
    const gone = [...this.entries.keys()].filter((text) => {
      const id = idOf(text);
      return id.compare(from) >= 0 && id.compare(to) <= 0;
    });
    assert.equal(this.change((stream) => stream.remove(from, to)), gone.length, LABEL);
    for (const text of gone) this.entries.delete(text);
  }

  group(stream: Stream, name: string) {
    const bytes = encoder.encode(name), { groups } = stream;
    const found = groups.find(bytes, 0, bytes.length);
    if (found !== null) return found;
    const made = {
      number: stream.takeNumber(),
      name: bytes,
      lastId: new StreamId(),
      entriesRead: 0,
    };
    assert.ok(groups.put(made));
    this.groups.set(name, new Map());
    return made;
  }

  deliver(group: string, consumer: string, text: string, deliveries: number): void {
    this.change((stream) => {
      const { number } = this.group(stream, group), name = encoder.encode(consumer);
      let found = stream.groups.findConsumer(number, name, 0, name.length);
      if (found === null) {
        found = { number: stream.takeNumber(), name, seenAtMs: 5, activeAtMs: 5 };
        assert.ok(stream.groups.putConsumer(number, found));
      }
      const pending = { id: idOf(text), consumer: found.number, deliveries, deliveredAtMs: 7 };
      assert.ok(stream.groups.putPending(number, pending));
    });
    this.groups.get(group)!.set(text, [consumer, deliveries]);
  }

  acknowledge(group: string, text: string): void {
    const isPending = this.groups.get(group)!.delete(text);
    this.change((stream) => {
      const { number } = this.group(stream, group);
      assert.equal(stream.groups.removePending(number, idOf(text)), isPending, LABEL);
    });
  }

  compare(): void {
    const { store } = this.access, { stream } = this, found: [string, string][] = [];
    checkInvariants(store);
    this.change(() => {});
    assert.equal(stream.length, this.entries.size, LABEL);
    for (let is = stream.seek(new StreamId()); is; is = stream.next()) {
      stream.readEntry();
      const { bytes, start, end } = stream;
      found.push([stream.id.text, bytes.slice(start, end).toString()]);
    }
    const expected = [...this.entries].map(([text, bytes]) => [text, bytes.toString()]);
    assert.deepEqual(found, expected, LABEL);
    const backwards: string[] = [];
    for (let is = stream.seekLast(new StreamId().setMax()); is; is = stream.previous()) {
      backwards.push(stream.id.text);
    }
    assert.deepEqual(backwards.reverse(), [...this.entries.keys()], LABEL);
    this.#comparePending();
  }

  #comparePending(): void {
    const { groups } = this.stream, decoder = new TextDecoder();
    assert.deepEqual(
      groups.all().map(({ name }) => decoder.decode(name)),
      [...this.groups.keys()].sort(),
    );
    for (const { number, name } of groups.all()) {
      const model = this.groups.get(decoder.decode(name))!, consumers = groups.consumers(number);
      const names = new Map(consumers.map((each) => [each.number, decoder.decode(each.name)]));
      const found = groups.pending(number).map(({ id, consumer, deliveries }) =>
        [id.text, [names.get(consumer), deliveries]] as const
      );
      assert.deepEqual(new Map(found), model, LABEL);
      assert.equal(groups.pendingCount(number), model.size, LABEL);
      assert.equal(groups.consumerCount(number), consumers.length);
      for (const each of consumers) {
        const own = [...model].filter(([, [owner]]) => owner === names.get(each.number));
        assert.equal(groups.pendingCount(each.number), own.length, LABEL);
        assert.equal(groups.pending(number, each.number).length, own.length, LABEL);
      }
    }
  }
}

Deno.test("a stream matches its model while leaves split, merge and move", () => {
  const random = randomFrom(SEED), access = openStore();
  const streams = ["a", "b", "c"].map((name) => new StreamUnderTest(access, name));
  for (let round = 0; round < 2_400; round++) {
    const each = streams[random.below(streams.length)], texts = [...each.entries.keys()];
    const choice = random.below(20), text = texts[random.below(texts.length)] ?? "1-1";
    const group = `group ${random.below(3)}`;
    if (choice < 9) {
      each.add(random, random.below(40) === 0 ? random.below(30_000) : random.below(90));
    } else if (choice < 12) each.remove(text, text);
    else if (choice === 12 && texts.length > 300) each.remove("0-0", texts[random.below(200)]);
    else if (choice < 17) {
      each.deliver(group, `consumer ${random.below(4)}`, text, 1 + random.below(5));
    } else if (each.groups.has(group)) {
      const pending = [...each.groups.get(group)!.keys()];
      each.acknowledge(group, pending[random.below(pending.length)] ?? text);
    }
    if (round % 800 === 799) streams.forEach((stream) => stream.compare());
  }
  for (const { key } of streams) assert.ok(access.removeKey(key));
  checkInvariants(access.store);
});

Deno.test("removing a group or consumer removes its pending entries", () => {
  const access = openStore(), each = new StreamUnderTest(access, "stream");
  for (const group of ["one", "two"]) {
    for (let i = 0; i < 500; i++) each.deliver(group, `consumer ${i % 3}`, `${i}-1`, 1);
  }
  each.compare();
  each.change((stream) => {
    const { groups } = stream, one = each.group(stream, "one"), two = each.group(stream, "two");
    groups.remove(one);
    groups.removeConsumer(two.number, groups.consumers(two.number)[1]);
    assert.equal(groups.pendingCount(two.number), 333);
    assert.equal(groups.consumerCount(two.number), 2);
    assert.equal(groups.count, 1);
  });
  checkInvariants(access.store);
});

Deno.test("a long pending list is unlinked at once with its group or consumer, and freed lazily", () => {
  const access = openStore({ shardCount: 1, maxmemoryBytes: 64 * 2 ** 20 });
  const each = new StreamUnderTest(access, "stream"), [shard] = access.store.shards;
  const id = new StreamId();
  for (const isConsumer of [true, false]) {
    each.deliver("others", "one", "5-5", 1);
    each.deliver("many", "one", "1-1", 1);
    each.change((stream) => {
      const { groups } = stream, group = each.group(stream, "many");
      const [{ number }] = groups.consumers(group.number);
      for (let ms = 2; ms <= 100_000; ms++) {
        const pending = { id: id.setMs(ms), consumer: number, deliveries: 1, deliveredAtMs: 7 };
        assert.ok(groups.putPending(group.number, pending));
      }
      if (isConsumer) groups.removeConsumer(group.number, groups.consumers(group.number)[0]);
      else groups.remove(group);
      assert.equal(groups.pendingCount(group.number), 0);
    });
    assert.ok(hasLazyFreeWork(shard), "leaf by leaf");
    if (isConsumer) each.groups.get("many")!.clear();
    else each.groups.delete("many");
    each.compare();
    while (hasLazyFreeWork(shard)) access.store.compactor.compactInBackground(shard, 0);
    each.compare();
  }
});
