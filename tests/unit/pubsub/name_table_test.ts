// The name table against a Map as a model, and the encoding of messages between workers.
import assert from "node:assert/strict";
import { latin1 } from "../../../src/bytes/latin1.ts";
import { MessageReader, MessageWriter } from "../../../src/pubsub/message_frame.ts";
import { nameTable } from "../../../src/pubsub/messages_memory.ts";
import { NameTable } from "../../../src/pubsub/name_table.ts";
import { createStoreMemory } from "../../../src/store/store.ts";

const encoder = new TextEncoder();

function look(table: NameTable, kind: number, name: string): number[] {
  const bytes = encoder.encode(`${name}....`);
  const sum = table.lookUp(kind, new DataView(bytes.buffer), 0, bytes.length - 4);
  assert.equal(sum, table.counts.reduce((a, b) => a + b, 0));
  return [...table.counts];
}

Deno.test("NameTable counts each worker's subscribers by name and kind, and drops unused names", () => {
  const memory = createStoreMemory(nameTable(2 ** 22, 4)), workers = 3;
  const tables = [new NameTable(memory, workers), new NameTable(memory, workers)];
  const model = new Map<string, number[]>();
  let seed = 7;
  const random = (below: number) => (seed = (seed * 48271) % 2147483647) % below;
  for (let step = 0; step < 20_000; step++) {
    const kind = random(2), name = "n".repeat(random(9)) + random(200), worker = random(workers);
    const id = `${kind} ${name}`, counts = model.get(id) ?? [0, 0, 0];
    const by = counts[worker] > 0 && random(2) === 0 ? -1 : 1;
    assert.ok(tables[random(2)].change(kind, encoder.encode(name), worker, by));
    counts[worker] += by;
    if (counts.some((count) => count !== 0)) model.set(id, counts);
    else model.delete(id);
    assert.deepEqual(look(tables[random(2)], kind, name), counts);
  }
  for (const kind of [0, 1]) {
    const expected = [...model].filter(([id]) => id.startsWith(`${kind} `));
    const listed = tables[0].list(kind).map(({ name, counts }) =>
      [`${kind} ${latin1(name)}`, [...counts]] as const
    );
    assert.equal(tables[1].size(kind), expected.length);
    assert.deepEqual(new Map(listed), new Map(expected));
  }
  assert.deepEqual(look(tables[0], 0, "nobody"), [0, 0, 0]);
});

Deno.test("NameTable rejects a name when out of memory, and accepts it once memory is free", () => {
  const table = new NameTable(createStoreMemory(nameTable(2 ** 20, 1)), 1),
    names: Uint8Array[] = [];
  for (;;) {
    const name = encoder.encode(`${names.length}`.padEnd(5000, "x"));
    if (!table.change(0, name, 0, 1)) break;
    names.push(name);
  }
  assert.ok(names.length > 100, `${names.length} names`);
  assert.equal(table.size(0), names.length);
  for (const name of names) table.change(0, name, 0, -1);
  assert.ok(table.change(0, encoder.encode("y".repeat(5000)), 0, 1));
});

Deno.test("MessageReader returns what MessageWriter wrote, and finds runs of one channel", () => {
  const writer = new MessageWriter();
  const given = [["a", "1"], ["a", ""], ["ab", "3".repeat(5000)], ["a", "4"], ["", "5"]];
  for (const [channel, data] of given) writer.add(1, encoder.encode(channel), encoder.encode(data));
  const bytes = writer.take(), reader = new MessageReader(bytes, 0, bytes.length);
  assert.equal(writer.length, 0);
  const told: string[][] = [], runs: number[] = [];
  const note = () => {
    const { channelStart, dataStart, dataEnd } = reader;
    told.push([
      latin1(bytes.subarray(channelStart, dataStart)),
      latin1(bytes.subarray(dataStart, dataEnd)),
    ]);
  };
  while (reader.read()) {
    assert.equal(reader.kind, 1);
    let length = 1;
    for (note(); reader.readSame(); length++) note();
    runs.push(length);
  }
  assert.deepEqual(told, given);
  assert.deepEqual(runs, [2, 1, 1, 1]);
});
