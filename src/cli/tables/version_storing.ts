// The steps that a load and an update share: they check a new version, write it, and commit it.
import { setImmediate } from "node:timers/promises";
import { isBug } from "../../process/thread_failure.ts";
import type { Manifest } from "../../table_format/manifest.ts";
import { type CheckOptions, isAllowed } from "../rows/allowed_checks.ts";
import { RowRate } from "../rows/row_rate.ts";
import type { ToolOutput } from "../tool_failure.ts";
import { uploadFile } from "./file_upload.ts";
import type { LoadClaim } from "./load_claim.ts";
import type { NewVersion } from "./new_version.ts";
import type { ServedVersion } from "./served_version.ts";
import type { ServerOptions } from "./table_client.ts";
import { doubtsAbout } from "./version_doubts.ts";
import { describeVersion } from "./version_summary.ts";

const SHOWN_DOUBTS_MAX = 10;

export interface StoreOptions extends ServerOptions, CheckOptions {
  readonly latest?: readonly string[];
  readonly rate?: number;
  /** In seconds. */
  readonly maxAge?: number;
  readonly version?: number;
  readonly keep?: number;
  readonly switch: boolean;
}

/** Checks the flags, reads the whole source, and compares the result with the served version. */
export async function checkVersion(
  version: NewVersion,
  claim: LoadClaim,
  manifest: Manifest,
  served: ServedVersion | null,
  options: StoreOptions,
): Promise<void> {
  claim.progress = () => version.progress;
  await claim.checking(() => {
    if (options.version !== undefined && options.version <= manifest.lastNumber) {
      throw new Error(`--version must be above ${manifest.lastNumber}, the table's last number`);
    }
    return version.read({
      ...options,
      allowsTies: isAllowed(options, "ties"),
      sample: served?.sample ?? null,
      signal: claim.signal,
      onProgress: () => claim.noteProgress(version.isChecking ? "checking" : "reading"),
    });
  });
  refuseDoubts(version, claim, served, options);
}

/** Writes and commits a checked version, and prints its summary. */
export async function storeVersion(
  version: NewVersion,
  claim: LoadClaim,
  served: ServedVersion | null,
  options: StoreOptions,
  output: ToolOutput,
): Promise<void> {
  const { line } = version;
  claim.sparesReaders = served !== null;
  const warn = (text: string): void => {
    line.clear();
    output.warn(text);
  };
  const rate = new RowRate(options.rate);
  claim.signal.throwIfAborted();
  const { bytes, number } = await claim.despiteFailover(async () => {
    const bytes = await uploadFile(version, claim, rate, warn).catch((cause) => {
      if (isBug(cause)) throw cause;
      const reason = (cause as Error).message.replace(/\.$/, "");
      throw new Error(`${reason}. The new version was not switched to`, { cause });
    });
    return { bytes, number: await commit(version, claim, bytes, options) };
  });
  line.clear();
  const state = options.switch ? "is served" : "is staged";
  const verb = claim.isUpdate ? "updated" : "loaded";
  const headline = `${claim.name}: version ${number} ${state}, ${verb} in ${
    line.seconds.toFixed(2)
  } s`;
  output.print(`${[headline, ...describeVersion(version, bytes, served)].join("\n  ")}\n`);
}

function refuseDoubts(
  version: NewVersion,
  claim: LoadClaim,
  served: ServedVersion | null,
  options: CheckOptions,
): void {
  const doubts = doubtsAbout(version, served).filter(({ check }) => !isAllowed(options, check));
  if (doubts.length === 0) return;
  const shown = doubts.slice(0, SHOWN_DOUBTS_MAX);
  const more = doubts.length > shown.length ? `; and ${doubts.length - shown.length} more` : "";
  claim.refusal = `it is suspicious: ${shown.map(({ text }) => text).join("; ")}${more}`;
  const texts = shown.map(({ text, example = "" }) => text + example);
  const beside = served === null ? "" : ` beside version ${served.number}, which stays served`;
  const checks = [...new Set(doubts.map(({ check }) => check))];
  const paths = version.sources.map(({ path }) => path).join(" and ");
  const subject = claim.isUpdate ? `the table after the update with ${paths}` : paths;
  const advice = !claim.isUpdate && checks.includes("rows")
    ? `To change only these rows and keep the others, run mayfly table update ${claim.name} instead. `
    : "";
  throw new Error(
    `${subject} is suspicious${beside}: ${texts.join("; ")}${more}. ` +
      `${advice}If ${advice ? "the loss" : "that"} is intended, pass --allow ${checks.join(",")}`,
  );
}

/** Returns the version's number. */
async function commit(
  version: NewVersion,
  claim: LoadClaim,
  bytes: number,
  { version: chosen, maxAge, keep, switch: switches }: StoreOptions,
): Promise<number> {
  const committed = claim.commit([
    version.plan.pageCount,
    bytes,
    version.rowCount,
    ...chosen === undefined ? [] : ["VERSION", chosen],
    ...maxAge === undefined ? [] : ["MAXAGE", maxAge],
    ...switches ? [] : ["STAGE"],
    ...keep === 1 ? ["ONLY"] : keep !== undefined ? ["KEEP", keep] : [],
  ]);
  // Freeing the temporary file takes about as long as the server's part. A cluster may need it again.
  const freed = claim.client.target.map === null &&
    setImmediate().then(() => version[Symbol.dispose]());
  const [number] = await Promise.all([committed, freed]);
  return number;
}
