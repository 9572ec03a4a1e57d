// The per-client state that all transports share.
import {
  type ReadMode,
  REPLY_ON,
  type Session,
  type SessionConsistency,
  type SessionPermissions,
  type SessionSubscriptions,
  type SessionTracking,
  type SessionTransaction,
} from "../session.ts";

export interface SessionStart {
  readonly id: number;
  readonly address: string;
  readonly localAddress: string;
  readonly createdAtMs: number;
  readonly isAuthenticated: boolean;
}

/** A session with default values, which commands then change. */
export abstract class ClientSession implements Session {
  lastCommandAtMs: number;
  lastCommand = "";
  commandCount = 0;
  protocolVersion = 2;
  database = 0;
  databaseVersion = 0;
  databaseNumber = 0;
  user = "default";
  permissions: SessionPermissions | null = null;
  permissionsVersion = -1;
  name = "";
  libraryName = "";
  libraryVersion = "";
  isGlide = false;
  replyMode = REPLY_ON;
  consistency: SessionConsistency | null = null;
  isNoTouch = false;
  replayAtMs = 0;
  isNoEvict = false;
  isMonitor = false;
  isClosing = false;
  isWaiting = false;
  hasInputEnded = false;
  readDeadlineMs = 0;
  pastWaits: Session["pastWaits"] = null;
  hasWritten = false;
  forwardedReplies: Uint8Array[] | null = null;
  transaction: SessionTransaction | null = null;
  subscriptions: SessionSubscriptions | null = null;
  tracking: SessionTracking | null = null;
  readonly speaksJson: boolean = false;

  constructor(
    public isAuthenticated: boolean,
    readonly address: string,
    readonly localAddress: string,
    readonly createdAtMs: number,
  ) {
    this.lastCommandAtMs = createdAtMs;
  }

  /** Whether the client receives messages without sending commands, and so is never idle. */
  get isListening(): boolean {
    return this.subscriptions !== null || this.isMonitor;
  }

  abstract readonly id: number;
  abstract readonly readMode: ReadMode;
  abstract push(bytes: Uint8Array, waitingBytesMax: number): void;
  abstract kill(): void;
  abstract bufferedBytes(): { input: number; output: number };
}
