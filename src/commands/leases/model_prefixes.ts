// The further prefixes that DELPREFIX deletes if it names a model as the proxy's clients do.
import { encodedPrefix } from "../../config/model_prefix.ts";
import type { CommandContext } from "../context/context.ts";

const DELETES = { reads: false, writes: true };
const encoder = new TextEncoder(), decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/**
 * Returns the arguments, followed by those of their stored spellings that the user may delete. The
 * client's node adds them, because other nodes do not know the user.
 */
export function withModelPrefixes(c: CommandContext, args: Uint8Array[]): Uint8Array[] {
  if (c.session.isNode === true) return args;
  const isAllowed = c.session.permissions?.prefixTest(c.command, c, DELETES) ?? (() => true);
  const added = args.flatMap((arg) => encodedPrefix(decoder.decode(arg)) ?? []);
  return args.concat(added.map((text) => encoder.encode(text)).filter((each) => isAllowed([each])));
}
