// A batch's inputs as `SampleCalls` sends them.
import { joinBytes } from "../../bytes/piecewise_bytes.ts";
import { vectorFormat } from "../apis/vector_check.ts";
import type { ProxyParts } from "../calls/proxy_parts.ts";
import type { Bytes } from "../messages/body_source.ts";
import type { CacheableRequest } from "../policy/cacheable_request.ts";
import type { Reading } from "../revalidation/sample.ts";
import type { SampleInputs } from "../revalidation/sample_calls.ts";
import { joinAnswer, splitAnswer } from "./batch_answer.ts";
import type { Bill } from "./batch_outcome.ts";
import { partialBody } from "./batch_request.ts";
import type { Slot } from "./batch_slots.ts";
import { withUsageOf } from "./envelope.ts";
import { entriesOf, type Output } from "./output_entries.ts";

/** Returns an answer with only this output, in memory of its own. */
export function readingOf({ api }: CacheableRequest, output: Output): Reading {
  const body = joinBytes(joinAnswer(api.list!, {}, [output], () => []));
  return { body, type: "application/json", named: output.description.model };
}

export class BatchInputs implements SampleInputs {
  readonly count: number;
  readonly format: string;
  readonly #positions: readonly number[];

  constructor(
    readonly parts: ProxyParts,
    readonly request: CacheableRequest,
    slots: readonly Slot[],
    readonly bill: Bill,
  ) {
    this.count = slots.length;
    this.format = vectorFormat(request);
    this.#positions = slots.map(({ position }) => position);
  }

  bodyFor(indexes: readonly number[]): Bytes {
    this.bill.sentCount += indexes.length;
    this.parts.statistics.add(this.request.model, "sentInputs", indexes.length);
    const isWhole = indexes.length === this.request.inputs!.length &&
      indexes.every((index, i) => index === i);
    if (isWhole) return this.request.body;
    return partialBody(this.request, indexes.map((index) => this.#positions[index]));
  }

  async split(answer: Bytes, indexes: readonly number[]): Promise<Reading[] | null> {
    const { request, bill } = this;
    const split = await this.parts.pacer.run(
      splitAnswer(request.api, answer, indexes.length, this.format),
    );
    if (split === null) return null;
    bill.envelope = bill.envelope === null
      ? split.envelope
      : withUsageOf(request.api, split.envelope, bill.envelope);
    const inputs = indexes.map((index) => request.inputs![this.#positions[index]]);
    return entriesOf(split, inputs, request, 0).map((output) => readingOf(request, output));
  }
}
