// The limit on the number of search indexes, which in a cluster depends on its format level.
import { SEARCH_INDEXES_MAX } from "../../limits.ts";
import { allowedAt } from "../../process/format_levels.ts";
import { hostAndPort, type SharedClusterState } from "../../process/shared_cluster_state.ts";
import { fail } from "./argument_reader.ts";

/** Throws if `count` indexes are too many. `cluster` is null if no format level applies. */
export function checkIndexCount(count: number, cluster: SharedClusterState | null): void {
  if (count > SEARCH_INDEXES_MAX) {
    fail(`ERR a server can have at most ${SEARCH_INDEXES_MAX} search indexes`);
  }
  if (cluster === null) return;
  const { searchIndexesMax } = allowedAt(cluster.formatLevel);
  if (count <= searchIndexesMax) return;
  const [host, port] = hostAndPort(cluster.facts!.members[0].address);
  fail(
    `ERR a server can have at most ${searchIndexesMax} search indexes at the cluster's format ` +
      `level ${cluster.formatLevel}. Once every node is upgraded, run: mayfly cluster set-format ` +
      `${cluster.formatLevel + 1} --host ${host} --port ${port}`,
  );
}
