// Finds the APIs that a request's path may belong to.
import { memoized } from "../../bytes/memoized.ts";
import type { RowRule } from "../../config/proxy_settings.ts";
import type { Api } from "./api.ts";
import { APIS, LISTED, rowsApi } from "./api_table.ts";

export interface Endpoint {
  readonly api: Api;
  /** The model that the path names, as Triton's does, or an empty string. */
  readonly model: string;
}

/** The ends of the inference routes that pass through, from OpenAI's API to KServe's. */
const OTHER_INFERENCE = new RegExp(
  "/(?:chat|generate(?:_stream)?|embed(?:_all|_sparse)?|infer|invocations|predict|classify|score|" +
    "pooling|similarity|infill|completion|embedding|reranking|moderations|ocr|(?:de)?tokenize|" +
    "count_tokens|input_tokens|api/show|audio/(?:speech|transcriptions|translations)|" +
    "images/(?:generations|edits|variations))$|" +
    ":(?:(?:generate|streamGenerate|embed)Content|batchEmbedContents|countTokens|predict)$",
);
const MODEL_LISTS = /\/models(?:\/.*)?$|\/api\/tags$/;
/** Paths with such an ending that change state, or that a server may cut before their ending. */
const DISGUISED = /\/(?:threads|conversations)\/|;|%(?:3[bf]|23|00)/i;
/** A POST to this path of OpenAI's appends a message, although it ends like Anthropic's. */
const THREAD_MESSAGES = /\/threads\/[^/]+\/messages$/;

/** Returns a function that lists a path's endpoints, in the order in which to try them. */
export function endpointFinder(
  listedPaths: readonly string[],
  rowRules: readonly RowRule[],
): (method: string, path: string) => Endpoint[] {
  // A listed path is cached whole, unless its API was built in before it could be listed.
  const apis = [
    ...rowRules.map(rowsApi),
    ...APIS.filter((api) => api.hasFirstKeys),
    LISTED,
    ...APIS.filter((api) => !api.hasFirstKeys),
  ];
  const patterns = apis.map((api) =>
    (api === LISTED ? listedPaths : api.paths)
      .map((path) => new RegExp(`${path.split("*").map(RegExp.escape).join("([^/]+)")}$`))
  );
  const ofPath = memoized((path) =>
    apis.flatMap((api, i) => {
      const match = patterns[i].map((pattern) => pattern.exec(path)).find(Boolean);
      return match && !THREAD_MESSAGES.test(path) ? [{ api, model: match[1] ?? "" }] : [];
    })
  );
  return (method, path) => ofPath(path).filter(({ api }) => method === (api.method ?? "POST"));
}

/** Whether `--proxy-other-paths no` admits a request: inference, or a look at the models. */
export function isInference(method: string, path: string, hasEndpoint: boolean): boolean {
  if (DISGUISED.test(path)) return false;
  if (method === "POST") return hasEndpoint || OTHER_INFERENCE.test(path);
  return (method === "GET" || method === "HEAD") && MODEL_LISTS.test(path);
}
