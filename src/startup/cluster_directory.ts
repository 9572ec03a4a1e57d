// Keeps a cluster node from starting on the tables of a standalone server, which it could not serve.
import type { Config } from "../config/config.ts";
import { EXIT_ENVIRONMENT } from "../process/supervisor.ts";
import { refuse } from "./process_exit.ts";
import { namesIn } from "./redis_data.ts";

export function checkClusterDirectory({ cluster, dataDir }: Config): void {
  if (cluster === null || !namesIn(dataDir).some((name) => name.startsWith("snapshot-table-"))) {
    return;
  }
  refuse(
    `--data-dir ${dataDir} has the files of tables, which a cluster cannot take over: start it as a ` +
      "standalone server, run mayfly export, and import that file into a cluster with an empty --data-dir",
    EXIT_ENVIRONMENT,
  );
}
