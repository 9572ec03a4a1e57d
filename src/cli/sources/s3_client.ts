// Configures the SDK's client for S3 from the variables and files that the AWS CLI reads.
import type { S3Client, S3ClientConfig } from "@aws-sdk/client-s3";
import { sdk } from "./aws_sdk.ts";

/** S3 redirects a request from there to the bucket's region. */
const DEFAULT_REGION = "us-east-1";
const CONNECT_MS_MAX = 10_000;
/** A connection that is silent for this long has failed, and its request is repeated. */
export const SILENCE_MS_MAX = 30_000;

export async function createS3Client(): Promise<S3Client> {
  const credentials = keysInEnvironment();
  if (credentials === undefined) await refuseCredentialProcess();
  const region = sdk.loadConfig({
    ...sdk.NODE_REGION_CONFIG_OPTIONS,
    environmentVariableSelector: (env) => env.AWS_REGION || env.AWS_DEFAULT_REGION || undefined,
    default: DEFAULT_REGION,
  }, sdk.NODE_REGION_CONFIG_FILE_OPTIONS);
  const customEndpoint = await new sdk.S3Client().config.serviceConfiguredEndpoint?.();
  return new sdk.S3Client({
    ...credentials && { credentials },
    region,
    followRegionRedirects: true,
    forcePathStyle: Boolean(customEndpoint),
    requestHandler: { connectionTimeout: CONNECT_MS_MAX, socketTimeout: SILENCE_MS_MAX },
  });
}

/** The SDK would prefer AWS_PROFILE to these keys, unlike the AWS CLI. */
function keysInEnvironment(): S3ClientConfig["credentials"] {
  const accessKeyId = Deno.env.get("AWS_ACCESS_KEY_ID");
  const secretAccessKey = Deno.env.get("AWS_SECRET_ACCESS_KEY");
  const sessionToken = Deno.env.get("AWS_SESSION_TOKEN");
  if (!accessKeyId || !secretAccessKey) return undefined;
  return { accessKeyId, secretAccessKey, ...sessionToken && { sessionToken } };
}

/** mayfly starts no programs. After that failure, the SDK would go on to the machine's role. */
async function refuseCredentialProcess(): Promise<void> {
  const profiles = await sdk.parseKnownFiles({});
  const chain = new Set([sdk.getProfileName({})]);
  for (const name of chain) {
    const profile = profiles[name] ?? {};
    if (profile.source_profile !== undefined) chain.add(profile.source_profile);
    else if (profile.credential_process !== undefined && profile.aws_access_key_id === undefined) {
      throw new Error(
        `the AWS profile ${JSON.stringify(name)} has a credential_process, but mayfly starts no ` +
          'programs: first run eval "$(aws configure export-credentials --format env)"',
      );
    }
  }
}
