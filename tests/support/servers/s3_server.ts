// A real S3 server on loopback with fake keys, and a relay in front of it that a test controls.
import { PutObjectCommand, S3Client } from "@aws-sdk/client-s3";
import { filesIn } from "../../../tools/build/server_bundle.ts";
import { until } from "../polling.ts";
import { DataDirectory } from "./data_directory.ts";
import { freePort } from "./server.ts";

export const BUCKET = "features";
export const ADMIN_KEYS = { accessKeyId: "fake-admin", secretAccessKey: "fake-admin-secret" };
/** This user may read objects, but not list them. */
export const READER_KEYS = { accessKeyId: "fake-reader", secretAccessKey: "fake-reader-secret" };
const UPLOADS_MAX = 16;

/** Returns the variables of a tool that may reach only `endpoint`, and finds no profile. */
export function s3Environment(endpoint: string, keys = ADMIN_KEYS): Record<string, string> {
  return {
    AWS_ENDPOINT_URL: endpoint,
    AWS_ACCESS_KEY_ID: keys.accessKeyId,
    AWS_SECRET_ACCESS_KEY: keys.secretAccessKey,
    AWS_EC2_METADATA_DISABLED: "true",
    AWS_CONFIG_FILE: "/dev/null",
    AWS_SHARED_CREDENTIALS_FILE: "/dev/null",
  };
}

/** It needs SeaweedFS's program `weed`. */
export class S3Server implements AsyncDisposable {
  readonly endpoint: string;
  readonly #folder = new DataDirectory();
  readonly #process: Deno.ChildProcess;
  readonly #client: S3Client;

  private constructor() {
    const { path } = this.#folder;
    const identities = [[ADMIN_KEYS, "Admin"], [READER_KEYS, "Read"]] as const;
    Deno.writeTextFileSync(
      `${path}/s3.json`,
      JSON.stringify({
        identities: identities.map(([keys, action]) => ({
          name: keys.accessKeyId,
          credentials: [{ accessKey: keys.accessKeyId, secretKey: keys.secretAccessKey }],
          actions: [action],
        })),
      }),
    );
    const port = freePort();
    const ports = ["master", "volume", "filer"].map((part) => `-${part}.port=${freePort()}`);
    const grpcPorts = ["master", "volume", "filer", "s3"]
      .map((part) => `-${part}.port.grpc=${freePort()}`);
    this.endpoint = `http://127.0.0.1:${port}`;
    this.#process = new Deno.Command("weed", {
      args: [
        ...["server", `-dir=${path}`, "-ip=127.0.0.1", "-master.telemetry=false"],
        ...["-master.peers=none", "-master.volumeSizeLimitMB=1024", "-volume.max=16"],
        ...["-s3", `-s3.port=${port}`, `-s3.config=${path}/s3.json`, "-s3.port.iceberg=0"],
        ...[`-s3.localSocket=${path}/s3.sock`, `-filer.localSocket=${path}/filer.sock`],
        ...ports,
        ...grpcPorts,
      ],
      cwd: path,
      clearEnv: true,
      env: { PATH: Deno.env.get("PATH")!, TMPDIR: path, AWS_EC2_METADATA_DISABLED: "true" },
      stdout: "null",
      stderr: "null",
    }).spawn();
    this.#client = new S3Client({
      endpoint: this.endpoint,
      region: "us-east-1",
      defaultsMode: "standard",
      credentials: ADMIN_KEYS,
      forcePathStyle: true,
      requestChecksumCalculation: "WHEN_REQUIRED",
    });
  }

  static async start(): Promise<S3Server> {
    const server = new S3Server();
    // An administrator's first object creates its bucket.
    const isReady = (): Promise<boolean> => server.put("ready", "1").then(() => true, () => false);
    try {
      await until("the S3 server accepts objects", isReady);
      return server;
    } catch (error) {
      await server[Symbol.asyncDispose]();
      throw error;
    }
  }

  async put(key: string, body: Uint8Array | string): Promise<void> {
    await this.#client.send(
      new PutObjectCommand({ Bucket: BUCKET, Key: key, Body: body, ContentLength: body.length }),
    );
  }

  /** Uploads a folder's files, and returns the URL of `prefix`, which ends with a slash. */
  async putFolder(prefix: string, { path }: { readonly path: string }): Promise<string> {
    const names = filesIn(path, "").values();
    await Promise.all(Array.from({ length: UPLOADS_MAX }, async () => {
      for (const name of names) {
        await this.put(prefix + name.slice(1), Deno.readFileSync(path + name));
      }
    }));
    return `s3://${BUCKET}/${prefix}`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#client.destroy();
    this.#process.kill("SIGKILL");
    await this.#process.status;
    this.#folder[Symbol.dispose]();
  }
}
