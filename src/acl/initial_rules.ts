// The initial ACL rules, built from the password, the ACL file, or the `user` lines of the config
// file.
import { DEFAULT_LINE, digestOf } from "./configured_password.ts";
import { SPACE } from "./user.ts";
import { DEFAULT_USER } from "./users.ts";

/**
 * Returns `rules` with a line for the default user appended, unless they already define it.
 * Appending preserves the line numbers.
 */
export function usersText(requirepass: string, rules: string | null): string {
  if (rules !== null && DEFAULT_LINE.test(rules)) return rules;
  const password = requirepass === "" ? "nopass" : `#${digestOf(requirepass)}`;
  return `${
    rules === null ? "" : `${rules}\n`
  }user ${DEFAULT_USER} on ${password} resetchannels ~* &* +@all`;
}

/** Converts the `user` lines of a config file to an ACL file with the same line numbers. */
export function configuredRules(
  users: readonly { readonly words: readonly string[]; readonly line: number }[],
): string {
  const lines: string[] = [];
  for (const { words, line } of users) {
    // Replace a quoted password that contains spaces with its hash, because an ACL file has no
    // quoting.
    const rules = words.map((word, i) =>
      i > 0 && /^[<>]/.test(word) && SPACE.test(word)
        ? `${word[0] === ">" ? "#" : "!"}${digestOf(word.slice(1))}`
        : word
    );
    lines[line - 1] = `user ${rules.join(" ")}`;
  }
  return lines.join("\n");
}

/**
 * Applies `acl-pubsub-default allchannels`: users, selectors and resets start with all channels.
 */
export function withAllChannels(rules: string): string {
  return rules.replace(
    /^([ \t]*user[ \t]+\S+)(.*)$/gm,
    (_, head: string, rest: string) =>
      `${head} allchannels${rest.replace(/(?<=\s)(?:\(|reset(?=\s|$))/gi, "$& allchannels ")}`,
  );
}
