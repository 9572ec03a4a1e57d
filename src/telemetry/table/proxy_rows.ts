// The model proxy's counters, which are kept per model.
import type { MetricNames } from "./metric_names.ts";

/** Why a request passes through. docs/reference/proxy.md explains each. */
export const BYPASS_REASONS = [
  "sampled",
  "stateful",
  "request",
  "path",
  "body",
  "size",
  "memory",
  "store",
  "answer",
  "url",
  "revoked",
] as const;
export type BypassReason = typeof BYPASS_REASONS[number];

const REQUESTS = "mayfly_proxy_requests_total";

// deno-fmt-ignore
export const MODEL_COUNTERS = {
  hits: { help: "Cacheable requests by model and result: `hit`, `collapsed` into another request's call, `partial` for a partly cached batch, or `miss`.",
    info: "hits", prometheus: REQUESTS, labels: { result: "hit" } },
  collapsed: { info: "collapsed", prometheus: REQUESTS, labels: { result: "collapsed" } },
  partial: { info: "partial", prometheus: REQUESTS, labels: { result: "partial" } },
  misses: { info: "misses", prometheus: REQUESTS, labels: { result: "miss" } },
  ...Object.fromEntries(BYPASS_REASONS.map((reason, i) => [`bypassed_${reason}`, {
    ...i === 0 ? { help: "Requests that passed through, by model and reason." } : {},
    info: `bypassed_${reason}`, prometheus: "mayfly_proxy_bypassed_requests_total", labels: { reason },
  }])) as object as Record<`bypassed_${BypassReason}`, MetricNames>,
  calls: { help: "Model calls for cacheable requests.", info: "model_calls", prometheus: "mayfly_proxy_model_calls_total" },
  callMs: { help: "Time spent in those calls.", info: { model_ms: Math.round }, prometheus: "mayfly_proxy_model_seconds_total", unit: "ms" },
  notStored: { help: "Those calls that failed, or whose answer was not stored.",
    info: "not_stored", prometheus: "mayfly_proxy_answers_not_stored_total" },
  cachedInputs: { help: "Embedding inputs and rows, by whether they were cached or sent to the model.",
    info: "inputs_cached", prometheus: "mayfly_proxy_embedding_inputs_total", labels: { source: "cache" } },
  sentInputs: { info: "inputs_sent", prometheus: "mayfly_proxy_embedding_inputs_total", labels: { source: "model" } },
  savedTokens: { help: "Tokens that the reused answers reported. For embeddings it is estimated from the inputs' lengths.",
    info: { tokens_saved: Math.round }, prometheus: "mayfly_proxy_tokens_saved_total" },
  savedMs: { help: "Estimated model time saved: the time that the reused answers took. A batch counts the lowest time per byte among its inputs.",
    info: { model_ms_saved: Math.round }, prometheus: "mayfly_proxy_model_seconds_saved_total", unit: "ms" },
  inputs: { help: "Inputs of cacheable requests: each text or row of a batch, and one for any other request.",
    info: "inputs", prometheus: "mayfly_proxy_inputs_total" },
  savedInputs: { help: "Those inputs that were answered without being sent to the model.",
    info: "inputs_saved", prometheus: "mayfly_proxy_inputs_saved_total" },
  savedInputTokens: { help: "The saved tokens that were input: prompts, including those that the provider had cached, and texts to embed.",
    info: { input_tokens_saved: Math.round }, prometheus: "mayfly_proxy_input_tokens_saved_total" },
  savedOutputTokens: { help: "The saved tokens that were output, including reasoning.",
    info: { output_tokens_saved: Math.round }, prometheus: "mayfly_proxy_output_tokens_saved_total" },
  audits: { help: "Cached vectors that were drawn at random and compared with the model's.",
    info: "vector_audits", prometheus: "mayfly_proxy_vector_audits_total" },
  mismatches: { help: "Cached vectors that differed from the model's, in a check, an audit or a doubt.",
    info: "vector_mismatches", prometheus: "mayfly_proxy_vector_mismatches_total" },
  retirements: { help: "Times that a model's earlier vectors were retired.",
    info: "vector_retirements", prometheus: "mayfly_proxy_vector_retirements_total" },
  passedCalls: { help: "POST requests that passed through, and so were further model calls.",
    info: "model_calls_passed", prometheus: "mayfly_proxy_passed_model_calls_total" },
  avoidedCalls: { help: "Requests that were answered without a model call of their own. Sharing a failed call does not count.",
    info: "model_calls_avoided", prometheus: "mayfly_proxy_avoided_model_calls_total" },
  extraCalls: { help: "Model calls beyond one per request, as for checks and audits. The calls saved are the avoided less the extra ones.",
    info: "model_calls_extra", prometheus: "mayfly_proxy_extra_model_calls_total" },
  staleHits: { help: "Hits that `stale-if-error` has served without a warranty, because the model failed.",
    info: "stale_hits", prometheus: "mayfly_proxy_stale_hits_total" },
} as const satisfies Record<string, MetricNames>;
export type ModelCounter = keyof typeof MODEL_COUNTERS;
