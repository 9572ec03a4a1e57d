// Learns from its answers which version of a model a client gets.
import { createHash } from "node:crypto";
import { crc32 } from "node:zlib";
import { memoized, remembered } from "../../bytes/memoized.ts";
import { SAMPLE_HEADER } from "../keys/hashed_headers.ts";
import type { Header } from "../proxy_headers.ts";
import { MODEL_NAME_BYTES_MAX } from "../proxy_limits.ts";
import type { AnswerRuns, Scope } from "./answer_runs.ts";
import type { VersionRecords } from "./version_records.ts";

/** No record is dropped for another. Versions that have not changed may take only half. */
const RECORDS_MAX = 2048;
const RENEWAL_MS = 86_400_000, SCOPES_BYTES_MAX = 2 ** 20, SCOPE_BYTES = 200;

/** Shortens a version for its record, and keeps it distinct. */
function shortened(named: string): string {
  if (named.length <= MODEL_NAME_BYTES_MAX) return named;
  return `${crc32(named)}...${named.slice(-MODEL_NAME_BYTES_MAX / 2)}`;
}

export const checksumOf: (named: string) => number = memoized((named) =>
  crc32(shortened(named)) || 1
);

/** Whether a header that is part of the key may identify the client, or select its version. */
export function mayIdentify([name]: Header): boolean {
  return name !== "content-type" && name !== "accept" && name !== SAMPLE_HEADER;
}

export class LearnedVersions {
  readonly #scopes = new Map<string, Scope>();
  #scopesBytes = 0;

  constructor(
    readonly records: VersionRecords,
    readonly runs: AnswerRuns,
    readonly retentionMs: number,
    /** Whether there may be entries that this process has not stored. */
    readonly hasForeignEntries: () => boolean,
  ) {}

  readonly scopeOf = remembered(this.#scopeOf.bind(this));

  #scopeOf(url: string, salt: string, model: string, headers: readonly Header[]): Scope {
    let text = "";
    for (const header of headers) if (mayIdentify(header)) text += `${header[0]}:${header[1]}\n`;
    text += `\n${url}${salt}\n${model}`;
    let scope = this.#scopes.get(text);
    if (scope !== undefined) return scope;
    const hash = createHash("sha256").update(text).digest();
    scope = { id: hash.toString("hex", 0, 16), words: [hash.readUInt32LE(), hash.readUInt32LE(4)] };
    this.#scopes.set(text, scope);
    if ((this.#scopesBytes += SCOPE_BYTES + text.length) > SCOPES_BYTES_MAX) {
      this.#scopes.clear();
      this.#scopesBytes = 0;
    }
    return scope;
  }

  /** Counts a fresh answer. A run is recorded only if entries may name another version. */
  count(scope: Scope, upstream: string, model: string, named: string): void {
    const checksum = checksumOf(named), past = this.runs.count(scope, checksum);
    if (past === null) return;
    const { records } = this, old = records.byId.get(scope.id), nowMs = Date.now();
    const isChange = checksum !== (old ? checksumOf(old.version) : past.first);
    const isDue = old
      ? nowMs - old.savedAtMs > RENEWAL_MS
      : named !== model && (past.mayHaveForgotten || this.hasForeignEntries());
    if (!isChange && !isDue) return;
    const liveCount =
      records.byId.values().filter((it) => it.expiresAtMs! > nowMs).toArray().length;
    if (!old && liveCount >= (isChange ? RECORDS_MAX : RECORDS_MAX / 2)) {
      return records.parts.log.warnOnce(
        "the proxy knows the model versions of too many clients, and keeps further ones only in memory",
      );
    }
    void records.save([{
      id: scope.id,
      upstream,
      model: shortened(model),
      version: shortened(named),
      source: "answers",
      changedAtMs: isChange || !old ? nowMs : old.changedAtMs,
      first: old?.first ?? `${past.first}`,
      expiresAtMs: nowMs + this.retentionMs + RENEWAL_MS,
    }]);
  }
}
