// suite: long
// A replica frees expired keys about as soon as its primary does.
import { needs } from "../../support/needs.ts";
import { NodeGroup } from "../../support/servers/node_group.ts";
import { connect } from "../../support/clients/resp_client.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";
import { until } from "../../support/polling.ts";
import { infoNumber } from "../../support/servers/server_numbers.ts";

const TURNS = 80;
const VALUE = "x".repeat(10_000);

Deno.test("short-lived keys do not pile up on a replica", needs("nats-server"), async () => {
  using clock = new ServerClock();
  await using group = await NodeGroup.start();
  group.clock = clock;
  const [primary, replica] = await group.addPair();
  using client = await connect(primary.port, { timeoutMs: 20_000 });
  for (let turn = 0; turn < TURNS; turn++) {
    const keys = Array.from({ length: 10 }, (_, i) => `${turn}:${i}`);
    await client.pipeline(keys.map((key) => ["SET", key, VALUE, "PX", "100"]));
    clock.advance(100);
  }
  using reader = await connect(replica.port);
  // The clock has stopped, so a replica that keeps keys for long never gets this far.
  const expired = () => infoNumber(reader, "expired_keys");
  await until("the replica frees keys", expired, (count) => count > TURNS * 10 / 2);
});
