// Generates TLS test certificates with openssl: a CA, and a localhost certificate signed by it.
import assert from "node:assert/strict";

/** By default, LibreSSL writes the curve's parameters instead of its name, which Deno refuses. */
const CURVE = ["-pkeyopt", "ec_paramgen_curve:prime256v1", "-pkeyopt", "ec_param_enc:named_curve"];
const NEW_KEY = ["-newkey", "ec", ...CURVE, "-nodes"];
const EXTENSIONS = "subjectAltName=DNS:localhost,IP:127.0.0.1\nbasicConstraints=CA:FALSE\n";

/** Creates `ca.pem`, `cert.pem` and `key.pem` in the folder. */
export async function makeCertificates(folder: string): Promise<void> {
  const authority = ["-keyout", "ca.key", "-out", "ca.pem", "-days", "2", "-subj", "/CN=ca"];
  await openssl(folder, ["req", "-x509", ...NEW_KEY, ...authority]);
  await renewCertificate(folder);
}

/** Replaces the localhost certificate and its key. */
export async function renewCertificate(folder: string): Promise<void> {
  await Deno.writeTextFile(`${folder}/extensions`, EXTENSIONS);
  const request = ["-keyout", "next.key", "-out", "next.csr", "-subj", "/CN=localhost"];
  await openssl(folder, ["req", ...NEW_KEY, ...request]);
  const authority = ["-CA", "ca.pem", "-CAkey", "ca.key", "-CAcreateserial", "-days", "2"];
  const files = ["-in", "next.csr", "-out", "next.pem", "-extfile", "extensions"];
  await openssl(folder, ["x509", "-req", ...authority, ...files]);
  await Deno.rename(`${folder}/next.key`, `${folder}/key.pem`);
  await Deno.rename(`${folder}/next.pem`, `${folder}/cert.pem`);
}

/** Returns a certificate that is signed with its own key, and has these extensions. */
export async function makeSelfSigned(
  folder: string,
  name: string,
  extensions: readonly string[],
): Promise<Deno.TlsCertifiedKeyPem> {
  const files = ["-keyout", `${name}.key`, "-out", `${name}.pem`, "-subj", `/CN=${name}`];
  const added = extensions.flatMap((extension) => ["-addext", extension]);
  await openssl(folder, ["req", "-x509", ...NEW_KEY, ...files, ...added]);
  const read = (suffix: string): string => Deno.readTextFileSync(`${folder}/${name}.${suffix}`);
  return { cert: read("pem"), key: read("key") };
}

async function openssl(cwd: string, args: string[]): Promise<void> {
  const { success, stderr } = await new Deno.Command("openssl", { args, cwd }).output();
  assert.ok(success, new TextDecoder().decode(stderr));
}
