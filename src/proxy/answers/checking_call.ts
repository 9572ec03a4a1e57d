// Follows the call that checks a whole answer for a waiting client, whose entry is served if it fails.
import type { ProxyParts } from "../calls/proxy_parts.ts";
import type { Piece } from "../messages/answer_source.ts";
import type { CacheableRequest } from "../policy/cacheable_request.ts";
import { UNATTENDED_MS_MAX } from "../revalidation/check_gate.ts";
import { isRefusal, unlessSilent } from "../revalidation/optional_call.ts";
import { gateOf } from "../revalidation/subjects.ts";
import type { Following, Joined } from "./running_calls.ts";

/**
 * Returns whether the client gets the call's answer. If not, it leaves the call. It waits even if the
 * client has left, because one whose timeout is short would otherwise never find that the model hangs.
 */
export async function followCheck(
  parts: ProxyParts,
  request: CacheableRequest,
  following: Following,
): Promise<boolean> {
  const gate = gateOf(parts, request);
  const joined = await unlessSilent(parts.sweep, gate, following.joined);
  if (joined !== null && !isFailure(joined)) return true;
  if (joined === null && !gate.isExcused) {
    gate.noteSilence();
    void parts.sweep.limit(drain(following), UNATTENDED_MS_MAX).then(() => following.close());
  } else following.close();
  if (joined !== null) gate.noteFailure();
  return false;
}

/** If the store cannot take the call, the next check runs in the background, which needs no store. */
function isFailure(joined: Joined): boolean {
  if (joined.kind !== "head") return joined.kind === "ended" && joined.ending === "storeFailed";
  const { status, storing } = joined.head;
  return status === 200 ? storing === "incomplete" : !isRefusal(status);
}

/** Keeps the call going, so that its answer is still compared. */
async function drain(following: Following): Promise<void> {
  let isOpen = (await following.joined).kind === "head";
  while (isOpen) isOpen = typeof await new Promise<Piece>(following.next) === "object";
}
