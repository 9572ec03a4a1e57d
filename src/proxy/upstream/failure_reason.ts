// Describes a transport's error for the client and the log.

/** The explanation of each error of rustls that a private certificate commonly causes. */
const CERTIFICATE_FAULTS: readonly (readonly [RegExp, string])[] = [
  [
    /CaUsedAsEndEntity/,
    "its certificate has CA:TRUE, as a self-signed one does by default, so DENO_CERT cannot " +
    "make it valid. Create it with basicConstraints=CA:FALSE",
  ],
  [
    /UnknownIssuer/,
    "its certificate has an unknown issuer. Name the issuer's file in DENO_CERT",
  ],
  [
    /UnsupportedCertVersion/,
    "its certificate is not of X.509 version 3. Create it with a subjectAltName",
  ],
  [
    /NotValidForName|not valid for name/,
    "its certificate does not list this host in subjectAltName",
  ],
];

const NOT_TLS = "its answer is not TLS. If it serves plain HTTP, write http:// instead of https://";

/** Returns a text that holds no secret, or null. */
export function failureReason(error: unknown): string | null {
  const message = String(error).replace(/: https:\/\/docs\.rs\/.*/, "");
  if (message.includes("corrupt message of type InvalidContentType")) return NOT_TLS;
  const fault = /invalid peer certificate: (.*)/.exec(message)?.[1] ?? "";
  const explanation = CERTIFICATE_FAULTS.find(([pattern]) => pattern.test(fault))?.[1];
  // A message may include the URL, whose query may hold a key. Its last clause does not.
  const clause = message.split(": ").at(-1)!;
  return explanation ?? (/^[\w ().,'-]{1,200}$/.test(clause) ? clause : null);
}
