// Stream payloads: round trips, and payloads that redis-server wrote.
import assert from "node:assert/strict";
import { StreamId } from "../../../src/bytes/stream_id.ts";
import { RDB_VERSION, readPayload, withFooter, WRONG_FORMAT } from "../../../src/rdb/payload.ts";
import {
  RELEASED,
  RestoredStream,
  type StreamEntry,
  writeStream,
} from "../../../src/rdb/stream.ts";
import { RdbWriter } from "../../../src/rdb/writer.ts";

const encoder = new TextEncoder();
const bytes = (text: string) => encoder.encode(text);

function id(ms: number, seq: number): StreamId {
  const made = new StreamId().setMs(ms);
  made.set(made.msHigh, made.msLow, Math.floor(seq / 2 ** 32), seq % 2 ** 32);
  return made;
}

function written(stream: RestoredStream): Uint8Array {
  const writer = new RdbWriter();
  writeStream(writer, stream);
  return withFooter(writer, RDB_VERSION);
}

function readBack(stream: RestoredStream): object {
  const read = readPayload(written(stream), 1_000_000) as RestoredStream;
  return { ...read, entries: [...read.entries] };
}

Deno.test("readPayload() reverses writeStream()", () => {
  const entries: StreamEntry[] = Array.from({ length: 350 }, (_, i) => ({
    id: id(2 ** 32 - 20 + Math.floor(i / 3), (i % 3) * 2 ** 33),
    // Entries with the same field names as the previous one and with others, with numeric, long and
    // binary values.
    strings: i % 50 === 7
      ? [bytes("other"), new Uint8Array(5_000).fill(i), new Uint8Array(0), Uint8Array.of(255, 0)]
      : [bytes("f"), bytes(String(i * 70_000)), bytes("g"), bytes("-5")],
  }));
  entries.push({ id: new StreamId().setMax(), strings: [bytes("f"), bytes("last")] });
  const pending = [0, 1, 300].map((at, i) => ({
    id: entries[at].id,
    consumer: i % 2,
    deliveredAtMs: 1_700_000_000_000 + i,
    deliveries: 1 + i * 100,
  }));
  const consumers = ["one", "two", "nobody"].map((name) => ({
    name: bytes(name),
    seenAtMs: 7,
    activeAtMs: 7,
  }));
  const groups = [
    { name: bytes("group"), lastId: id(5, 0), entriesRead: 12, consumers, pending },
    { name: bytes("12"), lastId: id(0, 0), entriesRead: -1, consumers: [], pending: [] },
  ];
  const stream = new RestoredStream(entries, new StreamId().setMax(), id(3, 1), 5_000, groups);
  assert.deepEqual(readBack(stream), { ...stream });
  const empty = new RestoredStream([], id(9, 9), id(0, 0), 3, []);
  assert.deepEqual(readBack(empty), { ...empty });
});

Deno.test("readPayload() rejects truncated streams, and never throws for altered ones", () => {
  const entries = [{ id: id(1, 1), strings: [bytes("f"), bytes("v")] }];
  const whole = written(new RestoredStream(entries, id(1, 1), id(0, 0), 1, []));
  const body = whole.slice(0, -10);
  for (let end = 1; end < body.length; end++) {
    const writer = new RdbWriter();
    for (const byte of body.subarray(0, end)) writer.byte(byte);
    assert.equal(
      readPayload(withFooter(writer, RDB_VERSION), 1_000),
      WRONG_FORMAT,
      `cut at ${end}`,
    );
  }
  for (let at = 1; at < body.length; at++) {
    for (const change of [1, 0x40, 0x80, 0xff]) {
      const writer = new RdbWriter();
      body.forEach((byte, i) => writer.byte(i === at ? byte ^ change : byte));
      // Some changes produce another valid stream, but none may throw.
      readPayload(withFooter(writer, RDB_VERSION), 1_000);
    }
  }
});

/**
 * A DUMP from Redis 8.8 of the entries 1-1, 2-1, 3-1, and one that an idempotent producer added
 * twice. A consumer has read the first three and released 1-1.
 */
const OF_REDIS_8 = [
  "1b011000000000000000010000000000000001c34048405411540000001f0004010001010181610200010220",
  "0a400c8012400905816202020106200a401a200e02630203600e0cf4541a7fa7a201000009dfff022017086b",
  "02827632030601ff0481000001a2a77f1a550001010000040101670301030300000000000000010000000000",
  "000001000000000000000001000000000000000200000000000000018a197fa7a20100000100000000000000",
  "0300000000000000018a197fa7a20100000101036f6e658a197fa7a20100008a197fa7a20100000200000000",
  "0000000200000000000000010000000000000003000000000000000101000000000000000100000000000000",
  "0143e84064010270310102693181000001a2a77f1a550001010e00ff22a4be2f274fae",
].join("");

Deno.test("readPayload() reads streams of Redis 8.8, where released entries have no consumer", () => {
  const stream = readPayload(Uint8Array.fromHex(OF_REDIS_8), 1_000);
  assert.ok(stream instanceof RestoredStream);
  const { entries, entriesAdded, lastId, groups: [{ consumers, pending, entriesRead }] } = stream;
  assert.deepEqual(Array.from(entries, ({ id }) => id.text), ["1-1", "2-1", "3-1", lastId.text]);
  assert.deepEqual([entriesAdded, entriesRead], [4, 3]);
  assert.deepEqual(consumers.map(({ name }) => new TextDecoder().decode(name)), ["one"]);
  const owners = pending.map(({ id, consumer, deliveries }) => [id.text, consumer, deliveries]);
  assert.deepEqual(owners, [["1-1", RELEASED, 1], ["2-1", 0, 1], ["3-1", 0, 1]]);
  assert.equal(pending[0].deliveredAtMs, 0);
});

Deno.test("readPayload() reads streams of Redis 8.6, with their producers", () => {
  const entries = [{ id: id(1, 1), strings: [bytes("f"), bytes("v")] }];
  const stream = new RestoredStream(entries, id(1, 1), id(0, 0), 1, []);
  const body = written(stream).slice(1, -10);
  const read = (...producers: number[]) => {
    const writer = new RdbWriter();
    for (const byte of [26, ...body, ...producers]) writer.byte(byte);
    return readPayload(withFooter(writer, 13), 1_000);
  };
  assert.deepEqual([...(read(9, 9, 0, 0, 0) as RestoredStream).entries], entries);
  const { producers } = read(9, 8, 1, 1, 97, 2, 1, 98, 1, 1, 1, 99, 1, 1, 5, 4) as RestoredStream;
  const records = ["b", "c"].map((name) => ({
    producer: bytes("a"),
    message: bytes(name),
    id: id(1, 1),
  }));
  assert.deepEqual(producers, { durationS: 9, recordsMax: 8, added: 5, duplicates: 4, records });
  assert.equal(read(9, 9, 1, 1, 97, 2, 1, 98, 1, 1, 5, 5), WRONG_FORMAT);
  assert.equal(read(), WRONG_FORMAT);
});
