// The names of a cluster's NATS subjects and JetStream streams.

/** The prefix of the subjects on which NATS announces a stream's new leader. */
export const LEADER_ELECTED = "$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED";

/** The subject prefix of a cluster. */
export function rootOf(cluster: string): string {
  return `mayfly.${cluster}`;
}

/** A subject of one shard group, or with "*" the pattern for all groups. */
export function subjectOf(
  cluster: string,
  group: number | "*",
  topic: "log" | "snapshot" | "beat" | "slots" | "ask" | "import" | "switch" | "users",
): string {
  return `${rootOf(cluster)}.${group}.${topic}`;
}

/** The shard group that a subject belongs to. */
export function groupOfSubject(subject: string): number {
  return Number(subject.split(".")[2]);
}

export function logStreamOf(cluster: string, group: number): string {
  return `MAYFLY_${cluster}_${group}`;
}

export function snapshotStreamOf(cluster: string, group: number): string {
  return `${logStreamOf(cluster, group)}_SNAPSHOTS`;
}
