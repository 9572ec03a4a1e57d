// Message delivery to a worker's clients: each gets its messages in order, encoded once per
// protocol.
import assert from "node:assert/strict";
import { latin1 } from "../../../src/bytes/latin1.ts";
import { MessageWriter } from "../../../src/pubsub/message_frame.ts";
import { CHANNEL, type NameKind, PATTERN, Subscriber } from "../../../src/pubsub/subscriber.ts";
import { Subscribers } from "../../../src/pubsub/subscribers.ts";
import type { Session } from "../../../src/session.ts";

const encoder = new TextEncoder();

function start() {
  const subscribers = new Subscribers(), writer = new MessageWriter();
  return {
    subscribers,
    writer,
    /** Creates a text or RESP2 client that records each push that it receives. */
    client(isText = true) {
      const pushes: string[] = [];
      const session = {
        push: (bytes: Uint8Array) => void pushes.push(latin1(bytes)),
        speaksJson: false,
        protocolVersion: 2,
      } as unknown as Session;
      const subscriber = new Subscriber(session, isText);
      return {
        pushes,
        listen: (name: string, kind: NameKind = CHANNEL) => subscribers.add(kind, name, subscriber),
        leave: (name: string, kind: NameKind = CHANNEL) =>
          void subscribers.delete(kind, name, subscriber),
      };
    },
    publish(...messages: [channel: string, data: string][]): number {
      for (const [channel, data] of messages) add(writer, channel, data);
      let count = 0;
      writer.lend((bytes, end) => {
        count = subscribers.deliver(bytes, 0, end, Infinity, { take: () => false });
      });
      return count;
    },
  };
}

function add(writer: MessageWriter, channel: string, data: string): void {
  const from = encoder.encode(` ${channel}${data}   `), end = 1 + channel.length;
  const seen = new DataView(from.buffer);
  writer.addFrom(CHANNEL, from, 1, end, from, end, end + data.length, seen);
}

Deno.test("Subscribers delivers each client's messages in order, in one push", () => {
  const { client, publish } = start(), a = client(), b = client(), both = client();
  a.listen("a");
  b.listen("b");
  both.listen("a");
  both.listen("b");
  const long = "x".repeat(300);
  assert.equal(publish(["a", "1"], ["a", "2"], ["b", "3"], ["a", long], ["c", "5"]), 8);
  assert.deepEqual(a.pushes, [`message a 1\nmessage a 2\nmessage a ${long}\n`]);
  assert.deepEqual(b.pushes, ["message b 3\n"]);
  assert.deepEqual(both.pushes, [`message a 1\nmessage a 2\nmessage b 3\nmessage a ${long}\n`]);
});

Deno.test("Subscribers sees subscription changes, also for the cached last channel", () => {
  const { client, publish } = start(), first = client(), second = client();
  first.listen("a");
  assert.equal(publish(["a", "1"]), 1);
  second.listen("a");
  assert.equal(publish(["a", "2"]), 2);
  first.leave("a");
  assert.equal(publish(["a", "3"]), 1);
  second.leave("a");
  assert.equal(publish(["a", "4"]), 0);
  first.listen("a");
  first.listen("*", PATTERN);
  assert.equal(publish(["a", "5"], ["b", "6"]), 3);
  assert.deepEqual(first.pushes, [
    "message a 1\n",
    "message a 2\n",
    "message a 5\npmessage * a 5\npmessage * b 6\n",
  ]);
  assert.deepEqual(second.pushes, ["message a 2\n", "message a 3\n"]);
});

Deno.test("MessageWriter keeps messages that are added while it is being read", () => {
  const { writer } = start(), read: number[] = [];
  add(writer, "a", "1");
  writer.lend((bytes, end) => {
    const before = bytes.slice(0, end);
    add(writer, "b", "x".repeat(5000));
    add(writer, "c", "2");
    assert.deepEqual(bytes.slice(0, end), before, "what is being read was overwritten");
    read.push(end);
  });
  writer.lend((bytes, end) => {
    read.push(end);
    assert.ok(latin1(bytes.subarray(0, end)).includes("c2"));
  });
  assert.deepEqual(read, [
    MessageWriter.sizeOf(1, 1),
    MessageWriter.sizeOf(1, 5000) + MessageWriter.sizeOf(1, 1),
  ]);
});

Deno.test("messages of all lengths arrive intact in RESP, whatever preceded them", () => {
  const { client, publish } = start(), one = client(false), channel = "a channel";
  one.listen(channel);
  const lengths = [0, 0, 1, 64, 64, 64, 9, 10, 767, 768, 769, 769, 3000, 5, 5, 5];
  const texts = lengths.map((length, i) => String.fromCharCode(97 + i).repeat(length));
  // Each message is the last one once, so the buffer ends at different offsets.
  for (let count = 1; count <= texts.length; count++) {
    const sent = texts.slice(0, count);
    assert.equal(publish(...sent.map((text): [string, string] => [channel, text])), count);
    const expected = sent.map((text) =>
      `*3\r\n$7\r\nmessage\r\n$9\r\n${channel}\r\n$${text.length}\r\n${text}\r\n`
    );
    assert.equal(one.pushes.pop(), expected.join(""));
  }
});

Deno.test("Subscribers disconnects a client whose patterns multiply a message beyond its limit", () => {
  const subscribers = new Subscribers(), writer = new MessageWriter(), events: string[] = [];
  const listen = (name: string, patterns: readonly string[]) => {
    const session = {
      push: () => void events.push(`${name} receives`),
      kill: () => void events.push(`${name} is disconnected`),
    } as unknown as Session;
    const subscriber = new Subscriber(session, true);
    for (const each of patterns) subscribers.add(PATTERN, each, subscriber);
  };
  listen("greedy", Array.from({ length: 20_000 }, (_, i) => `[n${i}]*`));
  listen("modest", ["n*"]);
  add(writer, "news", "x".repeat(2 ** 20));
  writer.lend((bytes, end) => subscribers.deliver(bytes, 0, end, 2 ** 21, { take: () => false }));
  assert.deepEqual(events, ["greedy is disconnected", "modest receives"]);
  assert.equal(subscribers.takeDropped(), 1);
});

Deno.test("Subscribers never overwrites a message that a client has yet to send", () => {
  const { subscribers, publish } = start(), pushes: Uint8Array[] = [], expected: string[] = [];
  const session = { push: (bytes: Uint8Array) => void pushes.push(bytes), protocolVersion: 3 };
  subscribers.add(PATTERN, "c*", new Subscriber(session as unknown as Session, false));
  for (let length = 0; length < 5000; length += 7) {
    const channel = `c${length}`, data = "x".repeat(length);
    const parts = ["pmessage", "c*", channel, data].map((part) => `$${part.length}\r\n${part}\r\n`);
    publish([channel, data]);
    expected.push(`>4\r\n${parts.join("")}`);
  }
  assert.deepEqual(pushes.map(latin1), expected);
});
