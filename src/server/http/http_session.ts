// The session of an HTTP request or a WebSocket client.
import { selectDatabase } from "../../commands/databases.ts";
import type { Settings } from "../../config/settings.ts";
import type { Wait } from "../../commands/context/wait.ts";
import type { ReadMode } from "../../session.ts";
import { ClientSession } from "../../engine/client_session.ts";

export class HttpSession extends ClientSession {
  /** Receives MONITOR lines and Pub/Sub messages. Null for an HTTP request. */
  onPush: ((bytes: Uint8Array, waitingBytesMax: number) => void) | null = null;
  /** Called on CLIENT KILL, and when a reply is too large. */
  onKill: (() => void) | null = null;
  unreadBytes: () => number = () => 0;
  /**
   * Whether `kill()` was called. For an HTTP request, this means that its replies were too large.
   */
  isKilled = false;
  declare socketBytes?: number;
  override readonly speaksJson: boolean = true;
  #id = 0;

  constructor(
    readonly settings: Settings,
    public readMode: ReadMode,
    isAuthenticated: boolean,
    address: string,
    localAddress: string,
    nowMs: number,
  ) {
    super(isAuthenticated, address, localAddress, nowMs);
  }

  /** The client ID. It is assigned on first use, because most requests need none. */
  get id(): number {
    return this.#id ||= this.settings.nextClientId();
  }

  abortSignal(_wait: Wait): AbortSignal | null {
    return null;
  }

  kill(): void {
    this.isKilled = true;
    this.isClosing = true;
    this.onKill?.();
  }

  push(bytes: Uint8Array, waitingBytesMax: number): void {
    this.onPush?.(bytes, waitingBytesMax);
  }

  select(number: number): this {
    selectDatabase(this, this.settings, number);
    return this;
  }

  bufferedBytes(): { input: number; output: number } {
    return { input: 0, output: this.unreadBytes() };
  }
}
