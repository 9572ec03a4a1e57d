// Reads the TLS certificate, key and CA files, and detects changes to them.
import type { Config } from "../../config/config.ts";
import { reasonAt } from "../../runtime/file_errors.ts";

type TlsConfig = Pick<
  Config,
  "tlsCertFile" | "tlsKeyFile" | "tlsCaFile" | "tlsPort" | "httpsPort" | "isProxyTls"
>;

/** The files' contents, in PEM. */
export interface TlsPem {
  readonly cert: string;
  readonly key: string;
  /** The CAs for client certificates, or null if clients are not asked for one. */
  readonly ca: string | null;
}

const DER_INTEGER = 2;
const PEM = /-----BEGIN [A-Z ]+-----/;

const VERSION_1 =
  "is an X.509 version 1 certificate, which is not supported; reissue it as version 3 by adding " +
  "an extension such as subjectAltName (openssl x509 -req -extfile FILE)";

/**
 * Whether the first certificate lacks the version field, which is tagged [0] and would come first
 * in its TBSCertificate.
 */
function isVersion1(pem: string): boolean {
  const start = /-----BEGIN CERTIFICATE-----\s*([A-Za-z0-9+/]{16})/.exec(pem)?.[1];
  if (start === undefined) return false;
  const der = Uint8Array.fromBase64(start);
  const skipHeader = (at: number) => at + 2 + (der[at + 1] < 0x80 ? 0 : der[at + 1] - 0x80);
  return der[skipHeader(skipHeader(0))] === DER_INTEGER;
}

export class TlsFiles {
  readonly #files: readonly (readonly [flag: string, path: string | null])[];
  #lastFingerprint = "";

  /** Returns null if no TLS port is configured. */
  static of(config: TlsConfig): TlsFiles | null {
    const isUsed = config.tlsPort !== null || config.httpsPort !== null || config.isProxyTls;
    return isUsed ? new TlsFiles(config) : null;
  }

  constructor({ tlsCertFile, tlsKeyFile, tlsCaFile }: TlsConfig) {
    this.#files = [
      ["--tls-cert-file", tlsCertFile],
      ["--tls-key-file", tlsKeyFile],
      ["--tls-ca-cert-file", tlsCaFile],
    ];
  }

  /** Reads all the files. An error is one line that names the file. */
  read(): TlsPem | { readonly error: string } {
    const texts: (string | null)[] = [];
    this.#lastFingerprint = this.#fingerprint();
    for (const [flag, path] of this.#files) {
      if (path === null) {
        texts.push(null);
        continue;
      }
      const name = `${flag} ${JSON.stringify(path)}`;
      try {
        // A concatenated chain may have byte order marks in the middle.
        const text = Deno.readTextFileSync(path).replaceAll("\ufeff", "");
        if (!PEM.test(text)) {
          return { error: `${name} contains no PEM data: save it as PEM in UTF-8` };
        }
        if (flag === "--tls-cert-file" && isVersion1(text)) {
          return { error: `${name} ${VERSION_1}` };
        }
        texts.push(text);
      } catch (error) {
        return { error: `cannot read ${name}: ${reasonAt(path, error)}` };
      }
    }
    const [cert, key, ca] = texts;
    return { cert: cert!, key: key!, ca };
  }

  /** Whether any file has changed since `read()`. */
  get isChanged(): boolean {
    return this.#fingerprint() !== this.#lastFingerprint;
  }

  /**
   * Returns a text that changes with any of the files. It follows symlinks, because containers
   * receive new certificates by a symlink swap.
   */
  #fingerprint(): string {
    return this.#files.map(([, path]) => {
      if (path === null) return "";
      try {
        const { mtime, size, ino } = Deno.statSync(path);
        return `${mtime?.getTime()} ${size} ${ino}`;
      } catch {
        return "missing";
      }
    }).join();
  }
}
