// The command-line options with which the tools reach a server: address, password and TLS.
import { type Command, InvalidArgumentError, Option } from "commander";
import { readVariable } from "../../process/host.ts";
import { isServiceLink } from "../../config/service_links.ts";
import { invisibleTextError } from "../../config/typed_text.ts";
import { readPasswordFile } from "../../startup/password_file.ts";
import type { Endpoint } from "./connection.ts";
import { type ClientSocket, openSecure, openTcp, type TlsOptions } from "./socket.ts";
import { duration, type Shape, wholeNumber } from "../../config/flag_shapes.ts";

export interface ClientOptions extends TlsOptions {
  readonly host: string;
  readonly port?: number;
  readonly unixSocket?: string;
  readonly user?: string;
  readonly passwordFile?: string;
  readonly tls?: true;
}

const PORT_MAX = 65_535;
const PORT_DEFAULT = 6379;

/** Adds the options that all client tools have. */
export function addClientOptions(command: Command): Command {
  return command
    .option("--host <address>", "address of the server", "127.0.0.1")
    .addOption(
      // This is the server's port variable, so that a health check in the same environment finds
      // the right port.
      new Option(
        "-p, --port <number>",
        `TCP port of the server (default: MAYFLY_PORT, else ${PORT_DEFAULT})`,
      )
        .argParser(integerParser(1, PORT_MAX)),
    )
    .option("--unix-socket <path>", "Unix socket to connect to, instead of address and port")
    .option("--user <name>", "user to authenticate as (default: default)")
    .option(
      "--password-file <path>",
      "password file; - is standard input (default: MAYFLY_REQUIREPASS_FILE, else MAYFLY_REQUIREPASS)",
    )
    .option("--tls", "use TLS; the default port is then MAYFLY_TLS_PORT")
    .option("--tls-ca-cert-file <path>", "trusted CA certificates, in PEM")
    .option("--tls-cert-file <path>", "client certificate")
    .option("--tls-key-file <path>", "private key of the client certificate")
    .option("--tls-server-name <name>", "name in the server's certificate (default: its address)");
}

/** Returns the port from the option or the environment. Throws if the variable is invalid. */
function portOf({ port, tls }: ClientOptions): number {
  if (port !== undefined) return port;
  const variable = tls ? "MAYFLY_TLS_PORT" : "MAYFLY_PORT", text = readVariable(variable);
  if (!text || isServiceLink(variable, text)) return PORT_DEFAULT;
  const found = wholeNumber("", 1, PORT_MAX).parse(text.trim());
  if (found === undefined) throw new Error(`${variable} must be an integer from 1 to ${PORT_MAX}`);
  return found;
}

/** An integer parser for commander, whose error states the range. */
export function integerParser(min: number, max: number): (text: string) => number {
  return parserOf(wholeNumber("", min, max));
}

/** Like `integerParser()`, but also converts a time such as `5m` to `unit`. */
export function timeParser(unit: "ms" | "s", min: number, max: number): (text: string) => number {
  return parserOf(duration(unit, min, max));
}

function parserOf({ parse, accepts }: Shape<number>): (text: string) => number {
  return (text) => {
    const value = parse(text.trim());
    if (value !== undefined) return value;
    throw new InvalidArgumentError(`It must be ${accepts}.`);
  };
}

/**
 * The AUTH command, or null without a password. The password comes from the file or from the
 * server's own variables. Throws if it cannot be read.
 */
function clientLogin(options: ClientOptions): readonly string[] | null {
  const password = clientPassword(options), { user } = options;
  if (user === undefined) return password === null ? null : ["AUTH", password];
  if (password === null) throw new Error("--user needs a password: pass --password-file");
  return ["AUTH", user, password];
}

function clientPassword(options: ClientOptions): string | null {
  const path = options.passwordFile ?? readVariable("MAYFLY_REQUIREPASS_FILE");
  if (!path) {
    const password = readVariable("MAYFLY_REQUIREPASS") || null;
    const problem = password === null ? null : invisibleTextError(password);
    if (problem !== null) throw new Error(`MAYFLY_REQUIREPASS ${problem}`);
    return password;
  }
  const read = readPasswordFile(path);
  if ("error" in read) throw new Error(read.error.replace("--requirepass-file", "--password-file"));
  return read.ok;
}

/** The server that the options name. Throws if the password or the port cannot be determined. */
export function endpointOf(options: ClientOptions): Endpoint {
  return endpointWith(options, clientLogin(options));
}

/** Returns the server that the options name, with `login` as its AUTH command. */
export function endpointWith(options: ClientOptions, login: Endpoint["login"]): Endpoint {
  const { unixSocket: _, ...overTcp } = options;
  return {
    name: clientTarget(options),
    login,
    open: () => openClient(options),
    // Redis announces an empty host to mean the host that the client connected to.
    at: (host, port) => endpointWith({ ...overTcp, host: host || options.host, port }, login),
  };
}

/** Opens a socket without logging in. Throws if that fails, or if the options conflict. */
export async function openClient(options: ClientOptions): Promise<ClientSocket> {
  const problem = tlsOptionError(options);
  if (problem !== null) throw new Error(problem);
  if (options.unixSocket !== undefined) {
    return await Deno.connect({ transport: "unix", path: options.unixSocket });
  }
  const address = { hostname: options.host, port: portOf(options) };
  return await (options.tls ? openSecure(address, options) : openTcp(address));
}

/** Describes a combination in which a TLS option would be silently ignored. */
function tlsOptionError(options: ClientOptions): string | null {
  const { tls, tlsCaCertFile, tlsCertFile, tlsKeyFile, tlsServerName } = options;
  const hasTlsOption = [tlsCaCertFile, tlsCertFile, tlsKeyFile, tlsServerName].some((one) =>
    one !== undefined
  );
  if (hasTlsOption && !tls) return "TLS options require --tls";
  if ((tlsCertFile === undefined) !== (tlsKeyFile === undefined)) {
    return "--tls-cert-file and --tls-key-file must be used together";
  }
  if (tlsCertFile === undefined || tlsServerName === undefined) return null;
  return "--tls-server-name cannot be combined with --tls-cert-file: pass the name in the server's certificate as --host";
}

/** The server's address, for messages. */
function clientTarget(options: ClientOptions): string {
  const { host, unixSocket } = options;
  return unixSocket ?? `${host.includes(":") ? `[${host}]` : host}:${portOf(options)}`;
}
