// The wait for a save that Redis or Valkey has begun before a copy.
//
// If such a save goes to disk for another client of SYNC, the server sends its file to later clients
// too. A client that takes only the file then misses the writes since the save began.
import { sleep } from "../../runtime/sleep.ts";
import { type Endpoint, ErrorReply } from "../client/connection.ts";
import { RetryingConnection } from "./retrying_connection.ts";
import { fieldOf } from "./write_watch.ts";

const POLL_MS = 100;

/**
 * Resolves once the save that is running now, if any, has ended. Calls `onWait` if there is one.
 * Returns false if INFO does not show the server's saves.
 */
export async function awaitRunningSave(node: Endpoint, onWait: () => void): Promise<boolean> {
  using link = new RetryingConnection(node);
  const readState = async (): Promise<Record<"saving" | "forks", string | undefined>> => {
    const reply = await link.query(["INFO"]);
    const info = reply instanceof ErrorReply ? "" : String(reply);
    return { saving: fieldOf(info, "rdb_bgsave_in_progress"), forks: fieldOf(info, "total_forks") };
  };
  const first = await readState();
  if (first.saving === "1") onWait();
  let state = first;
  // The next save may follow without a pause.
  while (state.saving === "1" && state.forks === first.forks) {
    await sleep(POLL_MS);
    state = await readState();
  }
  return state.saving !== undefined;
}
