// Whether the client of a request still waits for the headers of its response.

export class Presence {
  hasLeft = false;
  /** Set by whatever serves the request at the moment. */
  onLeft: (() => void) | null = null;

  leave(): void {
    if (this.hasLeft) return;
    this.hasLeft = true;
    this.onLeft?.();
  }
}
