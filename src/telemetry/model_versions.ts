// The records of model versions as one JSON text, which the proxy's workers write and INFO reads.
import { SharedText } from "../runtime/shared_text.ts";

/** A digest, and the Unix times between which the model is known to have had it. */
export type Period = readonly [digest: string, fromMs: number, toMs: number];

export interface VersionRecord {
  /** An upstream's URL, that URL and the name of one of Ollama's models, or a client's scope. */
  readonly id: string;
  /** Of two records with one ID, the later counts. */
  readonly savedAtMs: number;
  readonly upstream: string;
  readonly model: string;
  readonly version: string;
  readonly source: "flag" | "command" | "digest" | "answers";
  /** 0 until the version changes. */
  readonly changedAtMs: number;
  /** The version that is not part of its entries' keys. For answers it is a checksum. */
  readonly first?: string;
  /** The last value of `--proxy-model-version` that a node was started with. */
  readonly flag?: string | undefined;
  readonly periods?: readonly Period[];
  readonly expiresAtMs?: number;
}

export const VERSION_TEXT_BYTES = 8 * 2 ** 20;
const CHANGES_SHOWN = 12;

export function versionText(memory: SharedArrayBuffer): SharedText {
  return new SharedText(memory, 0, memory.byteLength);
}

export function latestChanges(memory: SharedArrayBuffer): VersionRecord[] {
  const records: VersionRecord[] = JSON.parse(versionText(memory).read().text || "[]");
  return records.filter(({ changedAtMs }) => changedAtMs > 0)
    .sort((a, b) => b.changedAtMs - a.changedAtMs).slice(0, CHANGES_SHOWN);
}
