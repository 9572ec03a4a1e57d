// The part of TABLE.LOAD that is only for versions in strings, whose pages the loader stores with SET.
import { PAGES_MAX, type Version } from "../../tables/manifest.ts";
import type { CommandContext } from "../context/context.ts";
import { claimedManifest, countAt, NAME_AT, REST_AT, stepOf, writeClaim } from "./load_claims.ts";
import { TableAccess } from "./table_access.ts";
import { type Change, checkInTimeSlices, noteChange } from "./table_changes.ts";
import { sweepAndReply } from "./table_sweep.ts";
import { checkFit, memoryOf } from "./version_fit.ts";

function isServed({ state }: Version): boolean {
  return state === "served";
}

/** TABLE.LOAD RESERVE name id pages bytes */
export const RESERVE: Change = {
  prepare(c: CommandContext): boolean {
    const pageCount = countAt(c, REST_AT, 1, PAGES_MAX);
    const addedBytes = memoryOf({ pageCount, bytes: countAt(c, REST_AT + 1) });
    const freedBytes = claimedManifest(stepOf(c)).versions.filter((version) => !isServed(version))
      .reduce((sum, version) => sum + memoryOf(version), 0);
    const { groups } = new TableAccess(c);
    if (groups === null) checkFit(c, addedBytes, freedBytes);
    const command = ["TABLE._SHARD", "FIT", `${addedBytes}`, `${freedBytes}`];
    return groups === null || checkInTimeSlices(c, groups.askEach(...command));
  },

  run(c: CommandContext): void {
    const step = stepOf(c);
    const manifest = claimedManifest(step);
    const versions = manifest.versions.filter(isServed);
    if (!writeClaim(c, step, { ...manifest, versions }, manifest.claim!)) return;
    if (versions.length === manifest.versions.length) return c.reply.ok();
    noteChange(c, NAME_AT);
    sweepAndReply(c, step.name, (reply) => reply.ok());
  },
};
