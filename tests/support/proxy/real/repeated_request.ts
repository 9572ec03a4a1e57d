// Checks that the proxy stores a real server's answer.
import assert from "node:assert/strict";
import type { ProxyClient } from "../proxy_client.ts";

/** Sends a request twice. Returns the first answer, whose bytes the hit must repeat. */
export async function assertReplayed(
  proxy: ProxyClient,
  path: string,
  body: object | string,
  headers = {},
): Promise<string> {
  const first = await proxy.post(path, body, headers),
    second = await proxy.post(path, body, headers);
  assert.deepEqual(
    [first.status, first.isCut, second.cache, second.text],
    [200, false, "hit", first.text],
    `${path} ${JSON.stringify(body)}: ${first.cache}, ${second.cache}: ${first.text}`,
  );
  return first.text;
}
