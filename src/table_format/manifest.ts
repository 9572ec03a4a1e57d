// A table's manifest, which names its versions. Each change of the table is one write of it.
import { FILES_FORMAT, isCount, parseStored, STRINGS_FORMAT } from "./stored_json.ts";
import { TableError } from "./table_error.ts";
import { randomId, VERSION_ID, VERSION_ID_LENGTH } from "./table_keys.ts";

/** Above about 25 GB, a version has longer pages instead. */
export const PAGES_MAX = 2 ** 24;
/** A killed load blocks the next for this long. It outlasts the retries during a failover. */
export const CLAIM_MS = 50_000;
/** The start of a manifest's text, which differs after each write. */
export const STAMP_BYTES: number = '{"stamp":"'.length + VERSION_ID_LENGTH;

/** A longer text is no manifest, and is not parsed. */
export const MANIFEST_BYTES_MAX = 65_536;
/** The versions that a table may keep in addition to a staged one and its last whole load. */
export const KEEP_MAX = 100;
export const VERSIONS_MAX: number = KEEP_MAX + 2;
export const VERSION_STATES = ["staged", "served", "previous", "rolled back"] as const;
export const LOAD_PHASES = ["reading", "checking", "writing", "committing"] as const;

export type VersionState = typeof VERSION_STATES[number];
export type LoadPhase = typeof LOAD_PHASES[number];

export interface Version {
  readonly number: number;
  /** It is random, and names the version's file or keys. */
  readonly id: string;
  readonly state: VersionState;
  /** A Unix time. */
  readonly loadedAtMs: number;
  /** The rows in its file. For strings, the rows that were loaded; each page counts its erased ones. */
  readonly rowCount: number;
  /** The rows of its file that the erasure log hides. */
  readonly erasedCount?: number;
  readonly pageCount: number;
  /** The length of its file, or of all its pages' strings. */
  readonly bytes: number;
  /** Only for an update: the number of the whole load that it descends from. */
  readonly origin?: number;
}

/** The load that writes the version with this ID. Another may replace it after its Unix time. */
export interface Claim {
  readonly id: string;
  readonly expiresAtMs: number;
  /** How much of its work the load had done when it renewed the claim. */
  readonly percent: number;
  /** The load's phase, and the Unix time of its last progress. Release 0.12.0 stores neither. */
  readonly phase?: LoadPhase;
  readonly progressAtMs?: number;
  /** Only for an update: the number of the version that it changes, which must stay served. */
  readonly base?: number;
}

export interface Manifest {
  readonly format: number;
  /** The number of the served version, or 0 if there is none. */
  readonly served: number;
  /** The highest number so far. */
  readonly lastNumber: number;
  /** The age at which the served version is stale, or 0. */
  readonly maxAgeS: number;
  /** The number of versions that a load has chosen to keep, or 0 for the default. */
  readonly keep: number;
  /** In ascending order. */
  readonly versions: readonly Version[];
  readonly claim: Claim | null;
}

export const NEW_MANIFEST: Manifest = {
  format: FILES_FORMAT,
  served: 0,
  lastNumber: 0,
  maxAgeS: 0,
  keep: 0,
  versions: [],
  claim: null,
};

export function manifestBytes(
  { format, served, lastNumber, maxAgeS, keep, versions, claim }: Manifest,
): Uint8Array {
  const stored = { stamp: randomId(), format, served, lastNumber, maxAgeS, keep, versions, claim };
  return new TextEncoder().encode(JSON.stringify(stored));
}

export function parseManifest(bytes: Uint8Array, name: string): Manifest {
  const manifest = parseStored<Manifest>(
    bytes,
    `the manifest of the table '${name}'`,
    FILES_FORMAT,
    ({ served, lastNumber, maxAgeS, keep = 0, versions, claim }) =>
      [served, lastNumber, maxAgeS].every((it) => isCount(it)) && isCount(keep, KEEP_MAX) &&
      versions.length <= VERSIONS_MAX && versions.every(isVersion) &&
      (claim === null || isClaim(claim)),
  );
  const versions = manifest.versions.map((it) => ({ ...it, state: stateOf(it, manifest) }));
  return { ...manifest, keep: manifest.keep ?? 0, versions };
}

/** Returns null for null, and for a manifest that cannot be read. */
export function manifestIn(bytes: Uint8Array | null, name: string): Manifest | null {
  try {
    return bytes && parseManifest(bytes, name);
  } catch (error) {
    TableError.from(error);
    return null;
  }
}

/** Whether the versions are files, rather than strings. */
export function hasFiles({ format }: Manifest): boolean {
  return format !== STRINGS_FORMAT;
}

/** Returns the ID of one of a claim's files. That of the first is the claim's own. */
export function fileIdOf(claimId: string, index: number): string {
  return (BigInt(`0x${claimId}`) ^ BigInt(index)).toString(16).padStart(VERSION_ID_LENGTH, "0");
}

export function isFileOf(claimId: string, id: string): boolean {
  return (BigInt(`0x${claimId}`) ^ BigInt(`0x${id}`)) < VERSIONS_MAX;
}

/** Whether two manifests name the same files or strings. */
export function hasSameVersions(a: Manifest, b: Manifest): boolean {
  return a.versions.length === b.versions.length &&
    a.versions.every(({ id }, i) => id === b.versions[i].id);
}

export function totalBytesOf(versions: readonly Pick<Version, "bytes">[]): number {
  return versions.reduce((sum, { bytes }) => sum + bytes, 0);
}

export function servedVersion({ served, versions }: Manifest): Version | undefined {
  return versions.find(({ number }) => number === served);
}

/** Returns the number of the whole load that a version is, or descends from. */
export function originOf({ number, origin = number }: Version): number {
  return origin;
}

/** Returns only what every copy of a version shares with it. */
export function identityOf(
  { number, state, loadedAtMs, pageCount, origin }: Version,
): Omit<Version, "id" | "rowCount" | "bytes"> {
  return { number, state, loadedAtMs, pageCount, ...origin !== undefined && { origin } };
}

/** Returns a kept version, or the served one for the number 0. Throws if there is none. */
export function versionOf(manifest: Manifest | null, name: string, number: number): Version {
  const { versions, served } = requireManifest(manifest, name);
  const version = versions.find((it) => it.number === (number || served));
  if (version !== undefined) return version;
  const missing = number === 0 ? "served version" : `version ${number}`;
  throw new TableError(`the table '${name}' has no ${missing}`);
}

export function requireManifest(manifest: Manifest | null, name: string): Manifest {
  if (manifest === null) throw new TableError(`no such table '${name}'`);
  return manifest;
}

/** Whether a load holds its claim. One that lasts longer than it can was made before a clock step. */
export function isLoading({ claim }: Manifest, wallMs: number): boolean {
  return claim !== null && Math.abs(claim.expiresAtMs - CLAIM_MS - wallMs) < CLAIM_MS;
}

/** Release 0.12.0 stores no states, so a newer version than the served one may have been rejected. */
function stateOf({ number, state }: Version, { served }: Manifest): VersionState {
  if (number === served) return "served";
  if (number < served) return state === "rolled back" ? state : "previous";
  return state === "staged" ? state : "rolled back";
}

function isVersion(version: Version): boolean {
  const { number, id, loadedAtMs, rowCount, erasedCount = 0, pageCount, bytes } = version;
  return [number, originOf(version), loadedAtMs, rowCount, bytes].every((it) => isCount(it)) &&
    isId(id) &&
    isCount(erasedCount, rowCount) && isCount(pageCount - 1, PAGES_MAX - 1);
}

function isClaim(claim: Claim): boolean {
  const { id, expiresAtMs, percent, phase = "reading", progressAtMs = 0, base = 0 } = claim;
  return isId(id) && isCount(expiresAtMs) && isCount(percent, 100) && LOAD_PHASES.includes(phase) &&
    isCount(progressAtMs) && isCount(base);
}

function isId(id: string): boolean {
  return typeof id === "string" && VERSION_ID.test(id);
}
