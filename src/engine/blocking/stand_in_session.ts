// The session in which a blocked client's command runs on the worker that unblocks it.
import { READ_PLAIN } from "../../session.ts";
import { ClientSession } from "../client_session.ts";

export class StandInSession extends ClientSession {
  readonly id = 0;
  /** Replies are written in RESP3 and translated for the client. */
  override protocolVersion = 3;
  readonly readMode = READ_PLAIN;

  constructor() {
    super(true, "", "", 0);
  }

  push(): void {}

  kill(): void {}

  bufferedBytes(): { input: number; output: number } {
    return { input: 0, output: 0 };
  }
}
