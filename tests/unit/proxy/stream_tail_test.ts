// How a stream's last bytes correct the ending that its transport has seen.
import assert from "node:assert/strict";
import { StreamTail } from "../../../src/proxy/outcomes/stream_tail.ts";
import { SEED } from "../../support/seed.ts";
import { randomFrom } from "../../support/store/store_access.ts";

const DONE = "data: [DONE]\n\n";
const token = (text: string): string =>
  `data: ${JSON.stringify({ text, finish_reason: null })}\n\n`;

const ENDS: [text: string, ifEnded: string, ifLeft: string][] = [
  [DONE, "whole", "whole"],
  [token('\nevent: error\n{"error":"a"}') + DONE, "whole", "whole"],
  ['event: message_stop\r\ndata: {"type": "message_stop"}\r\n\r\n', "whole", "whole"],
  ['{"error":null,"done":true}\n', "whole", "whole"],
  ["data: of another API\n\n", "whole", "abandoned"],
  ['data: {"finish_reason":null,"usage":{"total_tokens":1}}\n\n', "whole", "abandoned"],
  [token("data: [DONE]"), "broken", "abandoned"],
  ['{"done":false}\n', "broken", "abandoned"],
  ['data: {"type":"content_block_delta"}\n\n', "broken", "abandoned"],
  [`data: {"error": {"code": 500}}\n\n${DONE}`, "broken", "broken"],
  ["event: error\ndata: {}\n\n", "broken", "broken"],
  ['{"error":"out of memory"}\n', "broken", "broken"],
];

Deno.test("StreamTail finds a stream's ending, however it is split", () => {
  const { below } = randomFrom(SEED);
  for (const [text, ifEnded, ifLeft] of ENDS) {
    for (let tokenCount = 0; tokenCount < 100; tokenCount++) {
      const tail = new StreamTail();
      let rest = new TextEncoder().encode(token("é").repeat(tokenCount) + text);
      while (rest.length > 0) {
        const length = below(2 ** below(13));
        tail.watch([rest.subarray(0, length)]);
        rest = rest.subarray(length);
      }
      const endings = (["whole", "abandoned", "broken"] as const).map((it) => tail.endingAfter(it));
      assert.deepEqual(endings, [ifEnded, ifLeft, "broken"], text);
    }
  }
});
