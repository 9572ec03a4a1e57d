// How a load and a switch change the states of a table's versions, and which versions stay.
import {
  type Manifest,
  originOf,
  servedVersion,
  type Version,
  type VersionState,
} from "./manifest.ts";

/**
 * Serves a kept version. Those that were served after it count as rolled back. So does a staged update,
 * because it has the rows of the version that is no longer served.
 */
export function switchedTo(manifest: Manifest, served: number): Manifest {
  const stateOf = ({ number, state, origin }: Version): VersionState => {
    if (number === served) return "served";
    if (state === "staged" && origin !== undefined && served !== manifest.served) {
      return "rolled back";
    }
    if (state === "staged" || state === "rolled back") return state;
    return number < served ? "previous" : "rolled back";
  };
  const versions = manifest.versions.map((version) => ({ ...version, state: stateOf(version) }));
  return { ...manifest, served, versions };
}

/** Adds the newest version as the staged one, which it replaces. */
export function withStaged(manifest: Manifest, version: Omit<Version, "state">): Manifest {
  const others = manifest.versions.filter(({ state }) => state !== "staged");
  const versions: Version[] = [...others, { ...version, state: "staged" }];
  return { ...manifest, lastNumber: version.number, versions };
}

/**
 * Keeps `count` versions in addition to a staged one and the last whole load. Rolled-back ones go first,
 * and then the oldest.
 */
export function trimmed(manifest: Manifest, count: number): Manifest {
  const { versions } = manifest;
  const excess = versions.filter(({ state }) => state !== "staged").length - count;
  const spare = [...inState(manifest, "rolled back"), ...inState(manifest, "previous")];
  const whole = lastWholeLoad(manifest);
  return without(manifest, spare.slice(0, Math.max(0, excess)).filter((it) => it !== whole));
}

/** Returns the whole load that the served version is or descends from, if that is kept. */
export function lastWholeLoad(manifest: Manifest): Version | undefined {
  const served = servedVersion(manifest);
  return served && manifest.versions.find(({ number }) => number === originOf(served));
}

export function without(manifest: Manifest, dropped: readonly Version[]): Manifest {
  const isKept = ({ id }: Version): boolean => !dropped.some((it) => it.id === id);
  return { ...manifest, versions: manifest.versions.filter(isKept) };
}

/** Returns the versions that the claim's load may ever drop to make room. An update spares the whole load. */
export function expendable(manifest: Manifest): Version[] {
  const spared = manifest.claim?.base === undefined ? undefined : lastWholeLoad(manifest);
  return manifest.versions.filter((it) => it.state !== "served" && it !== spared);
}

/** Returns the expendable versions that no rollback needs, in the order in which a load drops them. */
export function droppable(manifest: Manifest): Version[] {
  const all = expendable(manifest);
  const unneeded = [
    ...inState(manifest, "rolled back"),
    ...inState(manifest, "previous").slice(0, -1),
  ];
  return unneeded.filter((version) => all.includes(version));
}

function inState({ versions }: Manifest, wanted: VersionState): Version[] {
  return versions.filter(({ state }) => state === wanted);
}
