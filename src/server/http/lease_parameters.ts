// What the query of a key says about leases, and what an answer tells of one; runs nothing.

/** The options of GETLEASE, null if the query asks for no lease, or what is wrong in a sentence. */
export function readLease(query: string): readonly string[] | string | null {
  const given = new URLSearchParams(query), args: string[] = [];
  const lease = given.get("lease"), wait = given.get("wait");
  if (lease === null) return wait === null ? null : "wait requires lease";
  // Without a number it is GETLEASE's own.
  if (lease !== "") {
    if (!/^[1-9]\d{0,14}$/.test(lease)) return "lease must be a positive number of milliseconds";
    args.push("LEASE", lease);
  }
  if (wait !== null) {
    if (!/^\d{1,15}$/.test(wait)) return "wait must be a number of milliseconds";
    args.push("WAIT", wait);
  }
  return args;
}

/** The same answer with the state that GETLEASE replied, and the token if it gave the lease. */
export function leasedResponse(response: Response, state: string, token: number): Response {
  const headers = new Headers(response.headers);
  headers.set("mayfly-state", state);
  if (token > 0) headers.set("mayfly-lease", String(token));
  return new Response(response.body, { status: response.status, headers });
}
