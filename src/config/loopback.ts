// Recognizes loopback addresses, without resolving names.

/**
 * Returns true for 127.0.0.0/8, also IPv4-mapped, for `::1` and for `localhost`. Any other name
 * counts as remote, even if it would resolve to loopback.
 */
export function isLoopback(address: string): boolean {
  const bare = address.toLowerCase().replace(/^\[(.*)\]$/, "$1").replace(/%.*$/, "");
  if (bare === "localhost" || bare === "::1" || bare === "0:0:0:0:0:0:0:1") return true;
  const v4 = bare.startsWith("::ffff:") ? bare.slice("::ffff:".length) : bare;
  const octets = v4.split(".");
  return octets.length === 4 && octets[0] === "127" &&
    octets.every((octet) => /^\d{1,3}$/.test(octet) && Number(octet) <= 255);
}
