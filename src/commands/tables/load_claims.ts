// The arguments that all steps of TABLE.LOAD share, and the claim with which a load holds its table.
import { toWallMs } from "../../clock.ts";
import { SYNTAX } from "../../protocol/error_replies.ts";
import {
  type Claim,
  CLAIM_MS,
  hasFiles,
  isLoading,
  type Manifest,
} from "../../table_format/manifest.ts";
import { TableError } from "../../table_format/table_error.ts";
import { VERSION_ID } from "../../table_format/table_keys.ts";
import type { CommandContext } from "../context/context.ts";
import { writeManifest } from "./table_changes.ts";
import { nameAt, TableStore } from "./table_store.ts";

export const NAME_AT = 2;
const ID_AT = 3;
/** The first argument after the ID. */
export const REST_AT = 4;

export interface Step {
  readonly tables: TableStore;
  readonly name: string;
  readonly id: string;
}

export function stepOf(c: CommandContext): Step {
  const id = c.argExcerpt(ID_AT);
  if (!VERSION_ID.test(id)) throw new TableError("a version's ID has 16 hexadecimal digits");
  return { tables: TableStore.of(c), name: nameAt(c, NAME_AT), id };
}

export function countAt(
  c: CommandContext,
  index: number,
  min: number = 0,
  max: number = Infinity,
): number {
  const count = index < c.argCount ? c.argInteger(index) : NaN;
  if (count >= min && count <= max) return count;
  throw TableError.of(SYNTAX);
}

/** Returns the manifest of a table that the step's load has claimed. */
export function claimedManifest({ tables, name, id }: Step): Manifest {
  const manifest = tables.manifestOf(name);
  if (manifest?.claim?.id !== id || !hasFiles(manifest)) {
    throw new TableError(`the table '${name}' was dropped, or another load has taken it over`);
  }
  const { base = manifest.served } = manifest.claim;
  if (base !== manifest.served) {
    throw new TableError(
      `the table '${name}' was switched from version ${base} to ${manifest.served} during the ` +
        "update: run it again if its rows still apply",
    );
  }
  // The files of a lapsed claim are deleted.
  const hasWritten = manifest.claim.phase === "writing" || manifest.claim.phase === "committing";
  if (!hasWritten || isLoading(manifest, toWallMs(tables.nowMs))) return manifest;
  throw new TableError(`the load was silent for ${CLAIM_MS / 1000} s, so its file was discarded`);
}

/** Returns the number of the version that an update would change. Throws if the table can have no update. */
export function updatedNumber({ served, versions }: Manifest, name: string): number {
  const staged = versions.find(({ state }) => state === "staged");
  if (staged !== undefined) {
    throw new TableError(
      `version ${staged.number} of the table '${name}' is staged, and would lack the update: ` +
        "switch to it, or drop it",
    );
  }
  if (served === 0) {
    throw new TableError(`the table '${name}' has no version to update: load it first`);
  }
  return served;
}

/** Takes or extends the claim. Returns false as the methods of `c` do. */
export function writeClaim(
  c: CommandContext,
  { name, id }: Step,
  manifest: Manifest,
  progress: Omit<Claim, "id" | "expiresAtMs">,
): boolean {
  const expiresAtMs = Math.ceil(toWallMs(c.nowMs)) + CLAIM_MS;
  const held = manifest.claim?.id === id && manifest.claim;
  return writeManifest(c, name, { ...manifest, claim: { ...held, ...progress, id, expiresAtMs } });
}
