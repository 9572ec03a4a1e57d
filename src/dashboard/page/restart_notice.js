// The notice that the server has restarted, and what has become of its keys.
import { setText } from "./dom.js";
import { keyCountText, momentText } from "./number_texts.js";

/** A page that did not see the former run reports a recovery for this long. */
const RECOVERY_SHOWN_MS = 900_000;

export class RestartNotice {
  #root;
  /** The first run that the page has seen, or the one whose notice was dismissed. */
  #knownRunId = history.state?.knownRunId ?? null;
  #runId = null;
  #isDismissed = false;

  constructor(root) {
    this.#root = root;
    root.querySelector("button").addEventListener("click", () => {
      this.#knownRunId = this.#runId;
      this.#isDismissed = true;
      root.hidden = true;
    });
  }

  /** Keeps the notice for the page that a reload creates. */
  prepareReload() {
    history.replaceState({ knownRunId: this.#knownRunId }, "");
  }

  show(facts, now) {
    const { runId, startedAtMs } = facts;
    if (this.#runId === null) history.replaceState(null, "");
    this.#runId = runId;
    this.#knownRunId ??= runId;
    const hasRecovered = now.loadedKeys > 0 && now.atMs - startedAtMs < RECOVERY_SHOWN_MS;
    this.#root.hidden = runId === this.#knownRunId && (this.#isDismissed || !hasRecovered);
    const text = `The server restarted at ${momentText(startedAtMs)}${keysText(facts, now)}. ` +
      "Its counters start at that time.";
    setText(this.#root.querySelector("p"), text);
  }
}

function keysText({ hasLog, isClusterNode }, { loadedKeys, notReadyReason }) {
  if (isClusterNode || notReadyReason !== null) return "";
  return hasLog
    ? `, and recovered ${keyCountText(loadedKeys)}`
    : ", without its keys, because persistence is off";
}
