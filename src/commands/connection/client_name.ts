// The length limit on the names that a client gives itself.
import { CLIENT_NAME_BYTES_MAX } from "../../limits.ts";
import { nameTooLong } from "../../protocol/error_replies.ts";
import type { CommandContext } from "../context/context.ts";

/**
 * Returns true, after replying with an error, if argument `index` is too long for the name of a
 * client or its library.
 */
export function isNameTooLong(c: CommandContext, index: number): boolean {
  const bytes = c.argLength(index);
  if (bytes <= CLIENT_NAME_BYTES_MAX) return false;
  return c.fail(nameTooLong("name", bytes, CLIENT_NAME_BYTES_MAX), true);
}
