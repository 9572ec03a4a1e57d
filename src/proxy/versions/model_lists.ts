// The lists in which Ollama and vLLM show a version for each of their models.
import { memoized } from "../../bytes/memoized.ts";
import type { VersionRecord } from "../../process/shared_versions.ts";
import { isObject } from "../messages/json_spans.ts";
import { shortened } from "./named_version.ts";
import type { NewRecord } from "./version_records.ts";

export interface ModelList {
  readonly path: string;
  /**
   * Set if only requests may cause polls, because the server may scale to zero. Its answers may
   * also come through a gateway, so the watch ends if the list is another server's.
   */
  readonly isPassive: boolean;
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

export const OLLAMA_LIST: ModelList = {
  path: "/api/tags",
  isPassive: false,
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
  isPassive: true,
  nameOf: shortened,
  versionsIn(answer: unknown): Map<string, string> | "foreign" | null {
    // A router's list is empty while its servers restart.
    if (!isObject(answer) || !Array.isArray(answer.data) || answer.data.length === 0) return null;
    // An adapter's row has a `parent`.
    const own = answer.data.filter(isObject).filter((row) =>
      row.owned_by === "vllm" && !row.parent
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
