// Chunked messages between nodes: complete, in order, and dropped if a chunk is lost.
import assert from "node:assert/strict";
import { MessageTransport, type PubSub } from "../../../../src/cluster/nats/message_transport.ts";

/** All that is sent is heard at once, but for what `isLost`. */
function createLine(isLost: (chunk: number) => boolean): PubSub {
  const listeners: [RegExp, (subject: string, bytes: Uint8Array) => void][] = [];
  let chunks = 0;
  return {
    publish(subject, bytes) {
      if (isLost(chunks++)) return;
      for (const [pattern, onMessage] of listeners) {
        if (pattern.test(subject)) onMessage(subject, bytes);
      }
    },
    subscribe(subject, onMessage) {
      listeners.push([
        new RegExp(`^${subject.replaceAll(".", "\\.").replaceAll("*", "[^.]+")}$`),
        onMessage,
      ]);
    },
  };
}

function createNodes(isLost: (chunk: number) => boolean = () => false) {
  const pubSub = createLine(isLost), heard: string[] = [];
  const nodes = ["a", "b", "c"].map((node, i) =>
    new MessageTransport({
      pubSub,
      root: "mayfly.test",
      node,
      addresses: ["all", String(i >> 1)],
      chunkBytesMax: 16,
      onMessage: (topic, bytes, from) =>
        heard.push(`${node} ${topic} ${new TextDecoder().decode(bytes)} ${from}`),
    })
  );
  const send = (from: number, to: string, text: string) => {
    heard.length = 0;
    nodes[from]!.send(to, 7, new TextEncoder().encode(text));
    return [...heard];
  };
  return send;
}

Deno.test("MessageTransport sends to one node, to a group and to all nodes", () => {
  const send = createNodes();
  assert.deepEqual(send(0, "c", "hello, how are you"), ["c 7 hello, how are you a"]);
  assert.deepEqual(send(0, "0", "abc"), ["a 7 abc a", "b 7 abc a"]);
  assert.deepEqual(send(2, "all", ""), ["a 7  c", "b 7  c", "c 7  c"]);
});

Deno.test("MessageTransport drops a message that lacks a chunk, and delivers the next one", () => {
  for (const lost of [0, 1, 4]) {
    const send = createNodes((chunk) => chunk === lost);
    assert.deepEqual(send(0, "c", "hello, how are you"), [], `chunk ${lost}`);
    assert.deepEqual(send(0, "c", "fine, thank you"), ["c 7 fine, thank you a"]);
  }
});
