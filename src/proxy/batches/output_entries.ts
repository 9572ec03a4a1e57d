// The entries of single embeddings: creates them from an answer, and checks that they fit together.
import { tokenCount } from "../answers/answer_check.ts";
import type { EmbeddingDescription, Entry } from "../cache_entry.ts";
import type { Span } from "../json_spans.ts";
import { MODEL_NAME_BYTES_MAX } from "../proxy_limits.ts";
import { keptEnvelope, measureItem, type SplitAnswer } from "./embedding_json.ts";

export type Embedding = Entry<EmbeddingDescription>;

/** Returns one entry for each of the `inputs` that the answer is for. */
export function entriesOf(
  { envelope, items }: SplitAnswer,
  inputs: readonly Span[],
  requestedModel: string,
  modelMs: number,
): Embedding[] {
  const model = typeof envelope.model === "string" ? envelope.model : requestedModel;
  const shared = { storedAtMs: Date.now(), model, envelope: keptEnvelope(envelope) };
  const tokens = tokenCount(envelope.usage);
  const allBytes = inputs.reduce((sum, { start, end }) => sum + end - start, 0);
  // A length says nothing about a model whose vectors vary in it.
  const length = items.every((item) => item.length === items[0].length) ? items[0].length : 0;
  return items.map(({ body, indexAt }, i) => {
    // The upstream reports only the total, so each input gets a share by its length.
    const share = (total: number) =>
      Math.round(total * (inputs[i].end - inputs[i].start) / allBytes * 100) / 100;
    const cost = { tokens: share(tokens), modelMs: share(modelMs) };
    return { description: { ...shared, ...cost, indexAt, length }, body };
  });
}

/** Describes two vectors that differ in their model or length, or returns null if none do. */
export function findMismatch(embeddings: Iterable<Embedding>): string | null {
  let first: { model: string; length: number } | undefined;
  for (const { description, body } of embeddings) {
    const { model, indexAt, length = measureItem({ body, indexAt }) } = description;
    first ??= { model, length };
    if (model === first.model && length === first.length) continue;
    const names = [first.model, model].map((name) =>
      JSON.stringify(name.slice(0, MODEL_NAME_BYTES_MAX))
    );
    return model === first.model ? "of two lengths" : `of the models ${names.sort().join(" and ")}`;
  }
  return null;
}
