// The requests that load and unload a model (Triton, KServe, MLServer) or an adapter (vLLM,
// llama.cpp), or that update weights (SGLang, vLLM), and the paths by which other requests name a model.
import { unescape } from "node:querystring";
import { memoized, remembered } from "../../bytes/memoized.ts";
import { membersOf, shortValue, wholeSpan } from "../messages/json_spans.ts";
import { FIELDS_MAX } from "../resources/proxy_limits.ts";

export interface RepositoryChange {
  /** The URL of the server, which is the part before its API's path. */
  readonly root: string;
  readonly model: string;
  readonly action: "load" | "unload";
}

export const ALL_MODELS = "*";
const CHANGE = /^([^?]*?)\/\/?v2\/repository\/models\/([^/?]+)\/(load|unload)\/?(?:\?|$)/;
const ADAPTER_CHANGE =
  /^([^?]*?)\/\/?(v1\/\/?)?(?:(load|unload)_lora_adapter|lora-adapters)\/?(?:\?|$)/;
const WEIGHT_UPDATE = /^([^?]*?)\/\/?(?:update_weights\w*|finish_weight_update)\/?(?:\?|$)/;
const MODEL_SEGMENT = /(?<=\/models\/)[^/]+/g;
const VERB = /:\w+$/;

/** Whether a POST to this URL loads or unloads a model or an adapter. */
export const changesModel: (url: string) => boolean = remembered((url) =>
  CHANGE.test(url) || ADAPTER_CHANGE.test(url)
);

/**
 * Returns the URL of the server if a POST may change any of its models, or else null. A model that is
 * loaded may be part of an ensemble.
 */
export const updatedRootOf: (url: string) => string | null = remembered((url) =>
  (CHANGE.exec(url) ?? WEIGHT_UPDATE.exec(url))?.[1] ?? null
);

/** Whether this is llama.cpp's URL, at which a POST sets the adapters and a GET lists them. */
export function listsAdapters(url: string): boolean {
  const match = ADAPTER_CHANGE.exec(url);
  return match !== null && match[3] === undefined;
}

/** Returns what a POST changes, or null. `body` is empty if it is unknown. */
export function repositoryChangeOf(url: string, body: Uint8Array): RepositoryChange | null {
  if (!changesModel(url)) return null;
  const match = CHANGE.exec(url);
  if (match === null) return adapterChangeOf(url, body);
  const [, root, name, action] = match;
  return { root, model: unescape(name), action: action as RepositoryChange["action"] };
}

function adapterChangeOf(url: string, body: Uint8Array): RepositoryChange {
  const [, root, version, action] = ADAPTER_CHANGE.exec(url)!;
  // Only on vLLM, whose routes are below /v1, does each request name its adapter as its model.
  const members = version && action ? membersOf(body, wholeSpan(body), FIELDS_MAX) : null;
  const name = shortValue(body, members?.findLast((member) => member.name === "lora_name"));
  const model = typeof name === "string" && name !== "" ? name : ALL_MODELS;
  return { root, model, action: action === "unload" ? "unload" : "load" };
}

/** Returns the models that a URL may name, as in `/models/NAME/infer` or `/models/NAME:predict`. */
export const modelsIn: (url: string) => readonly string[] = memoized((url) => {
  const segments = url.split("?", 1)[0].match(MODEL_SEGMENT) ?? [];
  const names = segments.map((segment) => unescape(segment));
  return [...new Set([...names, ...names.map((name) => name.replace(VERB, ""))])];
});
