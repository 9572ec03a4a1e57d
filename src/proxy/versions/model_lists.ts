// The lists in which Ollama and vLLM show a version for each of their models.
import { memoized } from "../../bytes/memoized.ts";
import type { VersionRecord } from "../../process/shared_versions.ts";
import { isObject } from "../messages/json_spans.ts";
import { shortened } from "./named_version.ts";
import { AGE_MS_MAX, IDLE_MS_MAX, type PollPolicy } from "./poll_rule.ts";
import type { NewRecord } from "./version_records.ts";

export interface ModelList {
  readonly path: string;
  readonly policy: PollPolicy;
  /** The most models of one server that get a record. */
  readonly recordsMax: number;
  /** Returns the one spelling of a model's name. */
  nameOf(model: string): string;
  /** Returns the versions by model, `foreign` for another server's list, or null without a list. */
  versionsIn(answer: unknown): Map<string, string> | "foreign" | null;
  /** Returns the fields that identify the record of a model on the server at `root`. */
  identityOf(root: string, model: string): Pick<NewRecord, "id" | "upstream" | "server">;
  /** Returns the URL of the server whose list a record is from, if that is of this kind. */
  serverOf(record: VersionRecord): string | undefined;
}

/** The name of vLLM's model in requests that have none. */
export const UNNAMED = "";

const MINUTE_MS = 60_000;
const HOUR_MS = 3_600_000;
/** The `owned_by` of vLLM's front ends in Python and in Rust. */
const VLLM_OWNERS: readonly unknown[] = ["vllm", "vllm-frontend-rs"];

const OLLAMA_POLICY: PollPolicy = {
  idleMs: { prompt: 0, lagging: 0, stalled: 0 },
  stalledWaitMs: 0,
  repeatsPolls: true,
  // A server that has never had a list may only imitate Ollama.
  pauseMs: { none: { missing: MINUTE_MS }, former: {}, current: {} },
  endsWithPause: false,
};

const VLLM_POLICY: PollPolicy = {
  // A busy vLLM is slow to send its list, and hits must not share that delay.
  idleMs: { prompt: IDLE_MS_MAX, lagging: AGE_MS_MAX, stalled: AGE_MS_MAX },
  // It may have recovered in the idle time.
  stalledWaitMs: 200,
  // It may have scaled to zero, and a poll would wake it.
  repeatsPolls: false,
  pauseMs: {
    // Its answers may come through a hosted gateway.
    none: { foreign: HOUR_MS, missing: HOUR_MS, refused: HOUR_MS },
    former: { foreign: MINUTE_MS, missing: MINUTE_MS, refused: MINUTE_MS },
    // Its load balancer may answer 404 during a restart.
    current: { foreign: MINUTE_MS },
  },
  endsWithPause: true,
};

export const OLLAMA_LIST: ModelList = {
  path: "/api/tags",
  policy: OLLAMA_POLICY,
  recordsMax: Infinity,
  // The default registry, namespace, tag and source are optional.
  nameOf: memoized((name) =>
    name.toLowerCase().replace(/^(?:https?:\/\/)?(?:registry\.ollama\.ai\/)?(?:library\/)?/, "")
      .replace(/:local$/, "").replace(/:latest$/, "")
  ),
  versionsIn(answer: unknown): Map<string, string> | null {
    if (!isObject(answer) || !Array.isArray(answer.models)) return null;
    const rows = answer.models.filter(isObject).map(({ model, name = model, digest }) =>
      [typeof name === "string" ? OLLAMA_LIST.nameOf(name) : null, digest] as const
    );
    return joinRows(rows);
  },
  identityOf: (root, model) => ({ id: `${root} ${model}`, upstream: root }),
  serverOf: ({ source, upstream }) => source === "digest" ? upstream : undefined,
};

export const VLLM_LIST: ModelList = {
  path: "/v1/models",
  policy: VLLM_POLICY,
  recordsMax: 1024,
  nameOf: shortened,
  versionsIn(answer: unknown): Map<string, string> | "foreign" | null {
    // A router's list is empty while its servers restart.
    if (!isObject(answer) || !Array.isArray(answer.data) || answer.data.length === 0) return null;
    // An adapter's row has a `parent`.
    const own = answer.data.filter(isObject).filter((row) =>
      VLLM_OWNERS.includes(row.owned_by) && !row.parent
    );
    const roots = joinRows(own.flatMap(({ id, root }) => [[id, root], [UNNAMED, root]] as const));
    if (roots.size === 0) return "foreign";
    return new Map(Array.from(roots, ([id, root]) => [shortened(id), shortened(root)]));
  },
  identityOf(root: string, model: string): Pick<NewRecord, "id" | "upstream" | "server"> {
    const upstream = root + VLLM_LIST.path;
    return { id: `${upstream} root of ${model}`, upstream, server: root };
  },
  serverOf: ({ server }) => server,
};

/** The versions of several rows with one name are joined, because any of them may answer. */
function joinRows(rows: readonly (readonly [unknown, unknown])[]): Map<string, string> {
  const byName = new Map<string, Set<string>>();
  for (const [name, version] of rows) {
    if (typeof name === "string" && typeof version === "string") {
      byName.getOrInsert(name, new Set()).add(version);
    }
  }
  return new Map(Array.from(byName, ([name, versions]) => [name, [...versions].sort().join("+")]));
}
