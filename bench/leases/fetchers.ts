// Four client strategies for fetching a value that may have to be computed.
import type { RespClient } from "../../tests/support/clients/resp_client.ts";
import type { ModelLedger } from "./model_ledger.ts";

/** Fetches a key's value, computing it and caching it for `ttlMs` if necessary. */
export type Fetcher = (
  client: RespClient,
  key: string,
  ttlMs: number,
  model: ModelLedger,
) => Promise<void>;

/** The polling interval of Redis's own lock recipe. */
const POLL_MS = 25;
const LEASE_MS = "30000";

export const fetchPlainly: Fetcher = async (client, key, ttlMs, model) => {
  if (await client.command("GET", key) !== null) return;
  await model.compute(key, ttlMs, async (value) => {
    await client.command("SET", key, value, "PX", `${ttlMs}`);
  });
};

export const fetchPolling: Fetcher = async (client, key, ttlMs, model) => {
  while (await client.command("GET", key) === null) {
    if (await client.command("SET", `lock:${key}`, "1", "NX", "PX", LEASE_MS) === null) {
      await new Promise((resolve) => setTimeout(resolve, POLL_MS));
      continue;
    }
    await model.compute(key, ttlMs, async (value) => {
      await client.command("SET", key, value, "PX", `${ttlMs}`);
      await client.command("DEL", `lock:${key}`);
    });
    return;
  }
};

/** Returns a GETLEASE fetcher. `expiryOptions` converts a TTL into the options of its SET. */
function leased(expiryOptions: (ttlMs: number) => readonly string[]): Fetcher {
  return async (client, key, ttlMs, model) => {
    const reply = await client.command("GETLEASE", key, "LEASE", LEASE_MS, "WAIT", "30000", "TIED");
    const [, , token] = reply as [unknown, unknown, number];
    if (token === 0) return;
    await model.compute(key, ttlMs, async (value) => {
      await client.command("SET", key, value, ...expiryOptions(ttlMs), "LEASE", `${token}`);
    });
  };
}

export const fetchWithLease = leased((ttlMs) => ["PX", `${ttlMs}`]);
/** The stale value is served for another half TTL while it is being refreshed. */
export const fetchWithSoftTtl = leased((ttlMs) => ["SOFTPX", `${ttlMs}`, "PX", `${ttlMs * 1.5}`]);
