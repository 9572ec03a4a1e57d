// Messages between nodes over a line that takes short ones: whole, in order, and none where a piece is lost.
import assert from "node:assert/strict";
import { NodePost, type PostLine } from "../../../../src/cluster/nats/message_transport.ts";

/** All that is sent is heard at once, but for what `isLost`. */
function createLine(isLost: (piece: number) => boolean): PostLine {
  const listeners: [RegExp, (subject: string, bytes: Uint8Array) => void][] = [];
  let pieces = 0;
  return {
    publish(subject, bytes) {
      if (isLost(pieces++)) return;
      for (const [pattern, take] of listeners) if (pattern.test(subject)) take(subject, bytes);
    },
    listen(subject, take) {
      listeners.push([
        new RegExp(`^${subject.replaceAll(".", "\\.").replaceAll("*", "[^.]+")}$`),
        take,
      ]);
    },
  };
}

function createNodes(isLost: (piece: number) => boolean = () => false) {
  const line = createLine(isLost), heard: string[] = [];
  const nodes = ["a", "b", "c"].map((node, i) =>
    new NodePost({
      line,
      root: "mayfly.test",
      node,
      addresses: ["all", String(i >> 1)],
      pieceBytesMax: 16,
      take: (topic, bytes, from) =>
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

Deno.test("NodePost sends to one node, to a group's and to all", () => {
  const send = createNodes();
  assert.deepEqual(send(0, "c", "hello, how are you"), ["c 7 hello, how are you a"]);
  assert.deepEqual(send(0, "0", "abc"), ["a 7 abc a", "b 7 abc a"]);
  assert.deepEqual(send(2, "all", ""), ["a 7  c", "b 7  c", "c 7  c"]);
});

Deno.test("NodePost gives no message that lacks a piece, and the next one whole", () => {
  for (const lost of [0, 1, 4]) {
    const send = createNodes((piece) => piece === lost);
    assert.deepEqual(send(0, "c", "hello, how are you"), [], `piece ${lost}`);
    assert.deepEqual(send(0, "c", "fine, thank you"), ["c 7 fine, thank you a"]);
  }
});
