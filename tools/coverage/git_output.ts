// Runs git for the coverage tools.

/** Returns the standard output of git in the folder `cwd`. Throws with git's message if it fails. */
export function gitOutput(cwd: string, ...args: string[]): string {
  const { success, stdout, stderr } = new Deno.Command("git", { args, cwd }).outputSync();
  const decoder = new TextDecoder();
  if (!success) throw new Error(`Cannot run git ${args[0]}: ${decoder.decode(stderr).trim()}`);
  return decoder.decode(stdout);
}

/** Returns the paths that `git ls-files` lists with these flags, without ignored files. */
export function gitFiles(root: string, ...flags: string[]): string[] {
  return gitOutput(root, "ls-files", "-z", "--exclude-standard", ...flags).split("\0").slice(0, -1);
}
