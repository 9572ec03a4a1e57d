// The wire format of a request for a planned switch-over, and of its response.

export interface SwitchRequest {
  /** The node that is asked to hand over. The whole group receives the request. */
  readonly primary: string;
  /**
   * The replica that is to take over; the response then comes at the end. If absent, the primary
   * chooses one and responds at the start.
   */
  readonly to?: string;
}

export interface SwitchResponse {
  /** A complete error reply, or null. */
  readonly error: string | null;
}
