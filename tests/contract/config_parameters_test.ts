// CONFIG against redis-server: every setting of Redis 8.8 is known and validated the same way.
import assert from "node:assert/strict";
import { needsReference, startReference } from "../support/servers/redis_server.ts";
import { connect, plain } from "../support/clients/resp_client.ts";
import { startServer } from "../support/servers/server.ts";

/** Each of these is valid for some types of setting and invalid for others. */
const VALUES = ["zzz", "-99999999999", "9223372036854775807", "0", "01", "1kb", "yes", "no"];
/** Settings with a different meaning or range here. They have their own tests. */
const OWN = new Set([
  ..."appendfsync appendonly bind databases dbfilename dir enable-debug-command io-threads".split(
    " ",
  ),
  ..."latency-tracking latency-tracking-info-percentiles lfu-decay-time loglevel maxclients".split(
    " ",
  ),
  ..."maxmemory maxmemory-policy port proto-max-bulk-len protected-mode requirepass save".split(
    " ",
  ),
  ..."hash-max-listpack-entries hash-max-listpack-value slowlog-max-len".split(" "),
  ..."set-max-listpack-entries set-max-listpack-value".split(" "),
  ..."set-max-intset-entries zset-max-listpack-entries zset-max-listpack-value".split(" "),
  ..."zset-max-ziplist-entries zset-max-ziplist-value".split(" "),
  ..."hash-max-ziplist-entries hash-max-ziplist-value auto-aof-rewrite-min-size".split(" "),
  ..."tls-auth-clients tls-ca-cert-file tls-cert-file tls-key-file tls-port".split(" "),
  ..."auto-aof-rewrite-percentage notify-keyspace-events".split(" "),
]);

/** The reasons with which this server rejects settings for features that it lacks. */
const REFUSAL = / - .*(?: not supported| is fixed| cannot be changed| always |no timestamps)/;

/**
 * Sets each setting to each of VALUES in one pipeline. Returns each reply and the resulting value.
 */
async function trySettings(port: number, names: readonly string[]): Promise<unknown[][]> {
  using client = await connect(port);
  const tries = names.flatMap((name) => VALUES.map((value) => [name, value] as const));
  const replies = await client.pipeline(
    tries.flatMap(([name, value]) => [["CONFIG", "SET", name, value], ["CONFIG", "GET", name]]),
  );
  return tries.map((each, i) => [...each, plain(replies[2 * i]), plain(replies[2 * i + 1])]);
}

Deno.test({
  name: "CONFIG GET knows every setting of redis-server, and CONFIG SET accepts the same values",
  ...needsReference(),
  fn: async () => {
    await using redis = await startReference();
    await using mayfly = await startServer();
    const names = async (port: number) => {
      using client = await connect(port);
      const flat = plain(await client.command("CONFIG", "GET", "*")) as string[];
      return flat.filter((_, i) => i % 2 === 0);
    };
    const expected = await names(redis.port), known = new Set(await names(mayfly.port));
    assert.deepEqual(expected.filter((name) => !known.has(name)), []);
    const compared = expected.filter((name) => !OWN.has(name));
    const there = await trySettings(redis.port, compared);
    const here = await trySettings(mayfly.port, compared);
    let refusals = 0;
    const differing: string[] = [];
    here.forEach((own, i) => {
      if (REFUSAL.test(String(own[2]))) refusals++;
      // After a rejection, CONFIG GET returns an earlier value, so compare only the error.
      else if (own[2] === "OK" ? `${own}` !== `${there[i]}` : own[2] !== there[i][2]) {
        differing.push(`${own.slice(0, 3)} instead of ${there[i][2]}`);
      }
    });
    assert.deepEqual(differing, []);
    assert.ok(refusals > 0 && refusals < here.length / 3, `${refusals} of ${here.length}`);
  },
});
