// The wire format of a request for a planned switch-over, and of its response.

export interface SwitchRequest {
  /** The node that is asked to hand over. The whole group receives the request. */
  readonly primary: string;
  /**
   * The replica that should take over. If set, the primary responds when the switch-over has
   * finished. If absent, it chooses a replica and responds as soon as the switch-over begins.
   */
  readonly to?: string;
}

export interface SwitchResponse {
  /** A complete error reply, or null. */
  readonly error: string | null;
}
