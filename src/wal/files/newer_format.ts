// Tells the files of a newer mayfly from corrupt ones.
import { FRAME_SNAPSHOT_END } from "./frame.ts";

/**
 * Whether a reader's error names a version, frame or effect that only a newer mayfly knows. These
 * are found only after a checksum has matched, so the file is intact.
 */
export function isNewerFormat(problem: string): boolean {
  const frame = /^a frame of unknown kind (\d+)/.exec(problem);
  if (frame !== null) return Number(frame[1]) > FRAME_SNAPSHOT_END;
  return /^(?:format version|effect of unknown kind) /.test(problem);
}
