// The session in which a blocked client's command runs on the worker that unblocks it.
import { READ_PLAIN, REPLY_ON, type Session, type SessionPermissions } from "../../session.ts";

export class StandInSession implements Session {
  readonly id = 0;
  readonly address = "";
  readonly localAddress = "";
  readonly createdAtMs = 0;
  lastCommandAtMs = 0;
  lastCommand = "";
  commandCount = 0;
  /** Replies are written in RESP3 and translated for the client. */
  protocolVersion = 3;
  database = 0;
  databaseVersion = 0;
  databaseNumber = 0;
  isAuthenticated = true;
  user = "default";
  permissions: SessionPermissions | null = null;
  permissionsVersion = -1;
  name = "";
  libraryName = "";
  libraryVersion = "";
  replyMode = REPLY_ON;
  consistency = null;
  isNoTouch = false;
  isNoEvict = false;
  isClosing = false;
  isMonitor = false;
  readonly readMode = READ_PLAIN;
  readDeadlineMs = 0;
  hasInputEnded = false;
  isWaiting = false;
  subscriptions = null;
  tracking = null;
  readonly speaksJson = false;
  transaction = null;

  push(): void {}

  kill(): void {}

  bufferedBytes(): { input: number; output: number } {
    return { input: 0, output: 0 };
  }
}
