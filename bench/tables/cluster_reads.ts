// Each node's CPU per read, with one group and with three. Each has a replica. The reads go to the table's
// group, as a cluster client routes them, or to the other groups, which forward them. The figures include what an idle node spends meanwhile.
import { connect, ErrorReply } from "../../tests/support/clients/resp_client.ts";
import { packedIds } from "../../tests/support/data/versioned_tables.ts";
import { NodeGroup, untilReply } from "../../tests/support/servers/node_group.ts";
import type { RunningServer } from "../../tests/support/servers/server.ts";
import { giveSlots } from "../../tests/support/servers/table_cluster.ts";
import { median } from "../peers/report/statistics.ts";
import { processCpuUs } from "../peers/servers/process_cpu.ts";
import { loadFloats, randomIds } from "./float_table.ts";

export async function measureCluster(rowCount: number, readCount: number): Promise<void> {
  await using cluster = await NodeGroup.start();
  const pairs = [await cluster.addPair()];
  const [[first, replica]] = pairs;
  await loadFloats(first, rowCount);
  await untilReply(replica, /served,1/, "TABLE.INFO", "users");
  console.log("\n| groups | reads | IDs | median, µs | primaries' CPU, µs | replicas' CPU, µs |");
  console.log("|---|---|---|---|---|---|");
  await measure(pairs, "routed", rowCount, readCount);
  for (const group of ["2", "3"]) pairs.push(await cluster.addPair("--cluster-group", group));
  await giveSlots(cluster, first, 2, "0-5460");
  await giveSlots(cluster, first, 3, "5461-10922");
  await measure(pairs, "routed", rowCount, readCount);
  await measure(pairs, "forwarded", rowCount, readCount);
}

async function measure(
  pairs: readonly (readonly RunningServer[])[],
  route: "routed" | "forwarded",
  rowCount: number,
  readCount: number,
): Promise<void> {
  using stack = new DisposableStack();
  const nodes = route === "routed" ? pairs[0] : pairs.slice(1).flat();
  const clients = await Promise.all(nodes.map(({ port }) => connect(port)));
  for (const client of clients) stack.use(client);
  const readAll = async (idCount: number): Promise<number[]> => {
    const times: number[] = [];
    for (let read = 0; read < readCount; read++) {
      const packed = ["PACKED", `${idCount}`, packedIds(randomIds(idCount, rowCount))];
      const startMs = performance.now();
      const client = clients[read % clients.length];
      const reply = await client.command("TABLE.GET", "users", "FP32", ...packed);
      if (reply instanceof ErrorReply) throw new Error(reply.text);
      times.push(1000 * (performance.now() - startMs));
    }
    return times;
  };
  for (const idCount of [1, 100, 1000]) {
    for (let round = 0; round < 2; round++) await readAll(idCount);
    const before = pairs.map((pair) => pair.map(({ pid }) => processCpuUs(pid)));
    const times = await readAll(idCount);
    const cells = [0, 1].map((role) =>
      pairs.map((pair, i) =>
        ((processCpuUs(pair[role].pid) - before[i][role]) / readCount).toFixed(0)
      )
        .join(", ")
    );
    console.log(
      `| ${[pairs.length, route, idCount, median(times).toFixed(0), ...cells].join(" | ")} |`,
    );
  }
}
