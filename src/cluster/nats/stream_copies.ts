// The state of a stream's copies, as its leader reports it.
import type { PeerInfo, StreamInfo } from "@nats-io/jetstream";

/** NATS marks a frozen or partitioned server as offline only after minutes. */
const SILENT_MS_MAX = 5000;
/** Under load the slowest follower is always some records behind, which NATS calls not current. */
const LAG_RECORDS_MAX = 100;

export interface Copies {
  readonly configured: number;
  /** The copies that are reachable and up to date. */
  readonly current: number;
}

export function copiesOf(info: StreamInfo): Copies {
  const followers = followersHeard(info, SILENT_MS_MAX)
    .filter(({ current, lag = 0 }) => current || lag <= LAG_RECORDS_MAX);
  const current = hasLeader(info) ? 1 + followers.length : 0;
  return { configured: info.config.num_replicas, current };
}

/** Returns whether the stream has a leader that has heard from a majority within that time. */
export function hasQuorum(info: StreamInfo, withinMs: number): boolean {
  const heard = 1 + followersHeard(info, withinMs).length;
  return hasLeader(info) && heard > info.config.num_replicas / 2;
}

export function hasLeader({ config, cluster }: StreamInfo): boolean {
  return config.num_replicas === 1 || Boolean(cluster?.leader);
}

function followersHeard({ cluster }: StreamInfo, withinMs: number): PeerInfo[] {
  // `active` is the time since the last contact in nanoseconds, or 0 if there has been none.
  return (cluster?.replicas ?? [])
    .filter(({ offline, active }) => !offline && active > 0 && active < withinMs * 1e6);
}
