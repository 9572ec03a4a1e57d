// Recognizes Valkey's GLIDE clients, which expect some replies as Valkey and its modules send them.
//
// GLIDE speaks RESP3 by default, but Valkey's search and JSON modules keep their RESP2 shapes there,
// and GLIDE rejects or misreads the shapes that Redis uses.
import type { CommandContext } from "../context/context.ts";

/** Matches GlideJS, GlidePySync, GlideJava, GlideGo and so on, also with a tag: `GlidePy(app)`. */
const GLIDE_NAME = /^Glide(?![a-z])/;

/**
 * Notes the library that the loaded CLIENT SETINFO names. It is also called if the user may not run
 * that command, because GLIDE ignores the error and still needs its replies.
 */
export function noteLibrary(c: CommandContext): void {
  if (c.argIs(2, "LIB-NAME")) c.session.isGlide = GLIDE_NAME.test(c.argExcerpt(3));
}

/** Whether GLIDE reads the command's reply. A script gets the same replies for every client. */
export function repliesToGlide({ session, isInScript }: CommandContext): boolean {
  return session.isGlide && !isInScript;
}
