// The notice that the server has restarted, and what has become of its keys.
import { setText } from "./dom.js";
import { keyCountText, momentText } from "./number_texts.js";

/** A page that did not see the former run reports a recovery for this long. */
const RECOVERY_SHOWN_MS = 900_000;
/** The items of `sessionStorage` with the first run that the tab has seen, and a dismissed one. */
const FIRST_RUN = "firstRunId";
const DISMISSED_RUN = "dismissedRunId";

export class RestartNotice {
  #root;
  #runId = null;

  constructor(root) {
    this.#root = root;
    root.querySelector("button").addEventListener("click", () => {
      sessionStorage.setItem(DISMISSED_RUN, this.#runId);
      root.hidden = true;
    });
  }

  show(facts, now) {
    const { runId, startedAtMs } = facts;
    this.#runId = runId;
    if (sessionStorage.getItem(FIRST_RUN) === null) sessionStorage.setItem(FIRST_RUN, runId);
    const hasRecovered = now.loadedKeys > 0 && now.atMs - startedAtMs < RECOVERY_SHOWN_MS;
    this.#root.hidden = runId === sessionStorage.getItem(DISMISSED_RUN) ||
      runId === sessionStorage.getItem(FIRST_RUN) && !hasRecovered;
    setText(this.#root.querySelector("p"), restartText(facts, now));
  }
}

export function restartText(facts, now) {
  return `The server restarted at ${momentText(facts.startedAtMs)}${keysText(facts, now)}. ` +
    "Its counters start at that time.";
}

/** All keys are loaded before any is evicted, so those beyond `maxmemory` count as loaded too. */
function keysText({ hasLog, isClusterNode }, { loadedKeys, evictedKeys, notReadyReason }) {
  if (isClusterNode || notReadyReason !== null) return "";
  if (!hasLog) return ", without its keys, because persistence is off";
  const loaded = keyCountText(loadedKeys);
  return evictedKeys === 0 || loadedKeys === 0
    ? `, and recovered ${loaded}`
    : `, and read ${loaded} from disk, but has evicted ${keyCountText(evictedKeys)} since`;
}
