// CONFIG SET on the nodes of a cluster.
import assert from "node:assert/strict";
import { listParameters } from "../../../../src/config/parameters.ts";
import {
  createClusterMemory,
  NODE_PRIMARY,
  NODE_REPLICA,
  SharedClusterState,
} from "../../../../src/process/shared_cluster_state.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";

Deno.test("CONFIG SET maxmemory limits the store of a primary, but not that of a replica", () => {
  for (const role of [NODE_PRIMARY, NODE_REPLICA]) {
    const clusterState = new SharedClusterState(createClusterMemory());
    clusterState.role = role;
    const path = new EnginePath(null, [], { cluster: clusterState }),
      { account } = path.engine.store;
    const beforeBytes = account.limitBytes, bytes = beforeBytes / 2;
    const { services } = path.engine, { settings, config } = services;
    Object.assign(services, { parameters: listParameters(settings, config, beforeBytes, null) });
    assert.equal(path.replies(`config set maxmemory ${bytes}\r\n`), "+OK\r\n");
    assert.equal(settings.maxmemoryBytes, bytes);
    assert.equal(account.limitBytes, role === NODE_PRIMARY ? bytes : beforeBytes);
  }
});
