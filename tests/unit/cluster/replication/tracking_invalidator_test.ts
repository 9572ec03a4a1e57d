// The invalidations that a replica's workers receive for client-side caching.
import assert from "node:assert/strict";
import { splitLengthPrefixed } from "../../../../src/bytes/length_prefixed.ts";
import { TrackingInvalidator } from "../../../../src/cluster/replication/tracking_invalidator.ts";

const turn = () => new Promise((resolve) => setTimeout(resolve, 0));

Deno.test("TrackingInvalidator invalidates each key, or all keys after a failed send or an overflow", async () => {
  const told: string[][] = [];
  let hasTrackingClients = false, isFull = false;
  const follower = new TrackingInvalidator({
    hasTrackingClients: () => hasTrackingClients,
    send: (keys) => {
      if (isFull) return Promise.resolve(isFull = false);
      const names = Array.from(splitLengthPrefixed(keys, 0, keys.length), (key) => key);
      told.push(names.map((name) => new TextDecoder().decode(name).slice(0, 9)));
      return Promise.resolve(true);
    },
  });
  const change = (key: string) => follower.changed("set", 0, new TextEncoder().encode(key));
  const heard = async () => {
    await turn();
    return told.splice(0);
  };
  change("nobody");
  follower.replaced();
  assert.deepEqual(await heard(), []);
  hasTrackingClients = true;
  change("a");
  change("b");
  assert.deepEqual(await heard(), [["a", "b"]]);
  isFull = true;
  change("c");
  assert.deepEqual(await heard(), [[]], "all keys, since one was lost");
  for (let i = 0; i < 3; i++) change("x".repeat(500_000));
  assert.deepEqual(await heard(), [[]]);
  change("d");
  assert.deepEqual(await heard(), [["d"]]);
  follower.replaced();
  assert.deepEqual(await heard(), [[]]);
});
