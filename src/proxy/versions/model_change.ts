// Relays a request that changes one of Ollama's models. Its client learns of the success only when
// all nodes know the new digest.
import { Buffer } from "node:buffer";
import type { AnswerSource, ProxyAnswer } from "../messages/answer_source.ts";
import { parseJson } from "../messages/json_spans.ts";
import { type Header, headerValue } from "../messages/proxy_headers.ts";
import type { ModelWatch } from "./model_watch.ts";

/** `deletion` is the body of a request to `/api/delete`, or null for any other change. */
export async function relayChange(
  watch: ModelWatch,
  headers: readonly Header[],
  deletion: Uint8Array | null,
  send: () => Promise<ProxyAnswer>,
): Promise<ProxyAnswer> {
  // The answers so far belong to the digest of this poll.
  await watch.pollNow(headers);
  const { models } = watch;
  const listed = models.names;
  const answer = await send(), { body } = answer;
  if (answer.status !== 200) return answer;
  const announce = async () => {
    await watch.pollNow(headers);
    // Ollama may know a model by more names than the proxy does.
    if (deletion !== null) listed.difference(models.names).forEach(models.noteDeletion, models);
    await watch.records.refresher.runAgain();
    await watch.records.untilKnown();
  };
  watch.recognize();
  if (deletion !== null) models.noteDeletion(modelIn(deletion));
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

function modelIn(body: Uint8Array): string {
  const { model, name } = Object(parseJson(body));
  return [model, name].find((each) => typeof each === "string" && each !== "") ?? "";
}
