// The files of certificate and key, read when they change; knows no connection.
import type { Config } from "../../config/config.ts";
import { decodeText } from "../../config/typed_text.ts";

type TlsConfig = Pick<
  Config,
  "tlsCertFile" | "tlsKeyFile" | "tlsCaFile" | "tlsPort" | "httpsPort"
>;

/** Texts in PEM. */
export interface TlsTexts {
  readonly cert: string;
  readonly key: string;
  /** What clients' certificates have to come from; null: they are not asked for. */
  readonly ca: string | null;
}

const DER_INTEGER = 2;
const PEM = /-----BEGIN [A-Z ]+-----/;

const VERSION_1 =
  "is an X.509 version 1 certificate, which is not supported; reissue it as version 3 by adding " +
  "an extension such as subjectAltName (openssl x509 -req -extfile FILE)";

/** Whether the first certificate lacks the version field, which is tagged [0] and is the first of its signed part. */
function isVersion1(pem: string): boolean {
  const start = /-----BEGIN CERTIFICATE-----\s*([A-Za-z0-9+/]{16})/.exec(pem)?.[1];
  if (start === undefined) return false;
  const der = Uint8Array.fromBase64(start);
  const skipHeader = (at: number) => at + 2 + (der[at + 1] < 0x80 ? 0 : der[at + 1] - 0x80);
  return der[skipHeader(skipHeader(0))] === DER_INTEGER;
}

export class TlsFiles {
  readonly #files: readonly (readonly [flag: string, path: string | null])[];
  #state = "";

  /** Null without a port for TLS. */
  static of(config: TlsConfig): TlsFiles | null {
    return config.tlsPort === null && config.httpsPort === null ? null : new TlsFiles(config);
  }

  constructor({ tlsCertFile, tlsKeyFile, tlsCaFile }: TlsConfig) {
    this.#files = [
      ["--tls-cert-file", tlsCertFile],
      ["--tls-key-file", tlsKeyFile],
      ["--tls-ca-cert-file", tlsCaFile],
    ];
  }

  /** All of them; the error is one line that names the file. */
  read(): TlsTexts | { readonly error: string } {
    const texts: (string | null)[] = [];
    this.#state = this.#look();
    for (const [flag, path] of this.#files) {
      if (path === null) {
        texts.push(null);
        continue;
      }
      const name = `${flag} ${JSON.stringify(path)}`;
      try {
        const decoded = decodeText(Deno.readFileSync(path));
        // Byte-order marks also remain inside a chain that was concatenated.
        const text = "ok" in decoded
          ? decoded.ok.replaceAll("\ufeff", "")
          : Deno.readTextFileSync(path);
        if (!PEM.test(text)) return { error: `${name} contains no PEM data` };
        if (flag === "--tls-cert-file" && isVersion1(text)) {
          return { error: `${name} ${VERSION_1}` };
        }
        texts.push(text);
      } catch (error) {
        return { error: `cannot read ${name}: ${(error as Error).message.split("\n")[0]}` };
      }
    }
    const [cert, key, ca] = texts;
    return { cert: cert!, key: key!, ca };
  }

  /** Whether any has changed since they were read. */
  get isChanged(): boolean {
    return this.#look() !== this.#state;
  }

  /** Links are followed: containers get new certificates by a link that is moved. */
  #look(): string {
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
