// Scans of strings that are too long to process under a lock. The value is copied or pinned under
// the lock, and scanned after the lock is released.
import { FlatBytes } from "../../bytes/piecewise_bytes.ts";
import { INLINE_VALUE_BYTES_MAX, type PinnedBlock, type StringValue } from "../../store/store.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { runInTimeSlices } from "../context/turns.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import type { Work } from "../../runtime/pacing.ts";

/** An incremental computation over a string. */
export interface StringScan {
  /** Scans the next part, in well under a millisecond. Returns true once the result is known. */
  step(): boolean;
  finish(reply: ReplyWriter): void;
}

/**
 * Runs a scan over the string that `find()` found. Call this as the last step of a READ command.
 *
 * A lock-free read, which may see torn bytes, scans immediately, as does a read of a short value.
 * Other values are copied or pinned, and scanned after the lock is released. The scan of a pinned
 * block yields to other clients.
 */
export function scanString(c: CommandContext, begin: (value: StringValue) => StringScan): void {
  const length = c.openRead();
  if (length < 0) return;
  const pinned = c.pinFound();
  if (pinned === null && (!c.isLocked || length <= INLINE_VALUE_BYTES_MAX)) {
    scanNow(c, begin(c.value));
  } else scanAfterUnlock(c, begin, pinned);
}

function scanAfterUnlock(
  c: CommandContext,
  begin: (value: StringValue) => StringScan,
  pinned: PinnedBlock | null,
): void {
  if (pinned === null) {
    const copy = new FlatBytes(c.valueCopy());
    c.afterUnlock = () => scanNow(c, begin(copy));
  } else c.afterUnlock = () => runInTimeSlices(c, scanPinned(begin(pinned), pinned));
}

function* scanPinned(search: StringScan, pinned: { release(): void }): Work<Finish> {
  try {
    while (!search.step()) yield null;
    return (reply) => search.finish(reply);
  } finally {
    pinned.release();
  }
}

function scanNow(c: CommandContext, search: StringScan): void {
  while (!search.step());
  search.finish(c.reply);
}
