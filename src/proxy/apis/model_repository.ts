// The requests with which Triton, KServe and MLServer load and unload a model, and the paths by which
// other requests name that model.
import { unescape } from "node:querystring";
import { memoized } from "../../bytes/memoized.ts";

export interface RepositoryChange {
  /** The URL of the server, which is the part before `/v2`. */
  readonly root: string;
  readonly model: string;
  readonly action: "load" | "unload";
}

const CHANGE = /^([^?]*?)\/\/?v2\/repository\/models\/([^/?]+)\/(load|unload)\/?(?:\?|$)/;
const MODEL_SEGMENT = /(?<=\/models\/)[^/]+/g;
const VERB = /:\w+$/;

/** Returns what a POST to this URL changes, or null. */
export function repositoryChangeOf(url: string): RepositoryChange | null {
  const match = CHANGE.exec(url);
  if (match === null) return null;
  const [, root, name, action] = match;
  return { root, model: unescape(name), action: action as RepositoryChange["action"] };
}

/** Returns the models that a URL may name, as in `/models/NAME/infer` or `/models/NAME:predict`. */
export const modelsIn: (url: string) => readonly string[] = memoized((url) => {
  const segments = url.split("?", 1)[0].match(MODEL_SEGMENT) ?? [];
  const names = segments.map((segment) => unescape(segment));
  return [...new Set([...names, ...names.map((name) => name.replace(VERB, ""))])];
});
