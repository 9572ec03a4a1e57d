// CONFIG SET `requirepass`, which changes the default user's password as ACL SETUSER does.
import type { CommandContext } from "../context/context.ts";
import { sha256Hex } from "../../bytes/digest.ts";
import { isPassword } from "../../config/flags.ts";
import type { Parameter } from "../../config/parameter_kinds.ts";
import { DEFAULT_USER } from "../../users/users.ts";

export const PASSWORD_PARAMETER = "requirepass";

const NOT_PERSISTED_WARNING =
  "the password was changed by CONFIG SET, which lasts until the next restart: put it in " +
  "--requirepass-file or MAYFLY_REQUIREPASS, or run ACL SAVE or CONFIG REWRITE";

/** Returns the parameter. An empty value removes the password, as in Redis. CONFIG GET hides it. */
export function passwordParameter({ services }: CommandContext): Parameter {
  return {
    name: PASSWORD_PARAMETER,
    isFree: true,
    get: () => "",
    set: (text) => {
      if (text !== "" && (!isPassword(text) || text.includes("\ufffd"))) {
        return "the password must be 1 to 512 characters of UTF-8 on one line";
      }
      const hash = sha256Hex(new TextEncoder().encode(text));
      const problem = services.users.set(
        DEFAULT_USER,
        text === "" ? ["nopass"] : ["resetpass", `#${hash}`],
      );
      if (problem === null) services.log("warning", NOT_PERSISTED_WARNING);
      return problem;
    },
  };
}
