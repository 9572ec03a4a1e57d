// Relays a request that changes one of Ollama's models. Its client learns of the success only when
// all nodes know the new digest.
import { Buffer } from "node:buffer";
import type { AnswerSource } from "../answer_source.ts";
import { type Header, headerValue } from "../proxy_headers.ts";
import type { ProxyAnswer } from "../proxy_parts.ts";
import type { OllamaWatch } from "./ollama_watch.ts";

export async function relayChange(
  watch: OllamaWatch,
  headers: readonly Header[],
  send: () => Promise<ProxyAnswer>,
): Promise<ProxyAnswer> {
  // The answers so far belong to the digest of this poll.
  await watch.pollNow(headers);
  const answer = await send(), { body } = answer;
  if (answer.status !== 200) return answer;
  const announce = async () => {
    await watch.pollNow(headers);
    await watch.records.refresher.runAgain();
    await watch.records.untilKnown();
  };
  watch.recognize();
  if (!("next" in body)) return announce().then(() => answer);
  let leftBytes = Number(headerValue(answer.headers, "content-length")), isClosed = false;
  const held: AnswerSource = {
    next: (take) =>
      body.next((piece) => {
        const isLast = typeof piece === "string" || (leftBytes -= piece.length) === 0 ||
          Buffer.from(piece).includes('"success"');
        if (isLast) void announce().then(() => isClosed || take(piece));
        else take(piece);
      }),
    close() {
      isClosed = true;
      watch.noteDoubt();
      body.close();
    },
  };
  return { ...answer, body: held };
}
