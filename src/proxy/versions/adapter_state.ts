// The state of llama.cpp's adapters, which shows whether a POST to /lora-adapters has changed them.
//
// An equal body is no proof, because a restart resets the scales. Neither are equal lists before and
// after, because another client may have undone the change in between. So the state covers both.
import { createHash } from "node:crypto";
import type { Header } from "../messages/proxy_headers.ts";
import { pollJson, type PollParts } from "./json_poll.ts";

/** A state is undefined if the server has sent no list. */
export interface AdapterStates {
  readonly before: string | undefined;
  readonly after: string | undefined;
}

/** Returns a digest of the server's list at `url`, and of the body that a client posts there. */
export async function adapterState(
  parts: PollParts,
  url: string,
  credentials: readonly Header[],
  body: Uint8Array,
): Promise<string | undefined> {
  const { status, value } = await pollJson(parts, url, credentials);
  if (status !== 200 || !Array.isArray(value)) return undefined;
  return createHash("sha256").update(JSON.stringify(value)).update(body).digest("base64url");
}
