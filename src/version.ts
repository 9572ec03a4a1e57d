// The version of this build. Between releases it ends in `-dev`. package.json repeats it for npm.

export const VERSION = "0.14.0-dev";

/** The default of `--redis-version`. Client libraries choose their commands by it. */
export const REDIS_VERSION = "8.4.0";

/** The `valkey_version` of INFO for GLIDE clients: the release whose commands are supported. */
export const VALKEY_VERSION = "9.1.0";

/**
 * The Redis modules whose commands are built in. Client libraries choose features by these names
 * and versions.
 */
export const MODULES: readonly { readonly name: string; readonly version: number }[] = [
  { name: "search", version: 80_400 },
  { name: "ReJSON", version: 80_400 },
];
