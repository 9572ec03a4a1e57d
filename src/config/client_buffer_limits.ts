// The parameter `client-output-buffer-limit`, with Redis's three client classes. The limits of
// replicas are stored but have no effect.
import { CLIENT_OUTPUT_BYTES_MIN } from "./flags.ts";
import { LONG_MAX, parseMemory, parseTime } from "./value_kinds.ts";
import type { Parameter } from "./parameter_kinds.ts";
import { REPLICA_LIMITS_AT } from "./redis_parameters.ts";
import type { Settings } from "./settings.ts";

/**
 * The largest limit, which stands for unlimited. All clients together are still limited to a
 * quarter of maxmemory.
 */
const NO_LIMIT_BYTES = 1024 ** 4;
/** The client classes, in the order of CONFIG GET. */
const NORMAL = 0;
const REPLICA = 1;
const SUBSCRIBER = 2;
const CLASSES: ReadonlyMap<string, number> = new Map([
  ["normal", NORMAL],
  ["slave", REPLICA],
  ["replica", REPLICA],
  ["pubsub", SUBSCRIBER],
]);
const INVALID_NUMBER = "Error in hard, soft or soft_seconds setting in buffer limit configuration.";

/** The hard limit, the soft limit, and the seconds that a client may stay above the soft limit. */
type Limit = readonly [hardBytes: bigint, softBytes: bigint, softS: bigint];

export function clientBufferLimits(settings: Settings): Parameter {
  const limitOf = (number: number): Limit => {
    if (number === REPLICA) {
      const at = REPLICA_LIMITS_AT;
      return [settings.remembered(at), settings.remembered(at + 1), settings.remembered(at + 2)];
    }
    const [hard, soft, softS] = number === SUBSCRIBER
      ? [
        settings.subscriberOutputBytesMax,
        settings.subscriberOutputSoftBytes,
        settings.subscriberOutputSoftS,
      ]
      : [
        settings.clientOutputBytesMax,
        settings.clientOutputSoftBytes,
        settings.clientOutputSoftS,
      ];
    return [
      BigInt(hard >= NO_LIMIT_BYTES ? 0 : hard),
      soft >= LONG_MAX ? LONG_MAX : BigInt(soft),
      BigInt(softS),
    ];
  };
  const setLimit = (number: number, limit: Limit) => {
    if (number === REPLICA) {
      limit.forEach((value, i) => settings.remember(REPLICA_LIMITS_AT + i, value));
      return;
    }
    const [requestedHard, soft, softS] = limit.map(Number);
    const hard = requestedHard === 0 ? NO_LIMIT_BYTES : Math.min(requestedHard, NO_LIMIT_BYTES);
    if (number === SUBSCRIBER) {
      settings.subscriberOutputBytesMax = hard;
      settings.subscriberOutputSoftBytes = soft;
      settings.subscriberOutputSoftS = softS;
    } else {
      settings.clientOutputBytesMax = hard;
      settings.clientOutputSoftBytes = soft;
      settings.clientOutputSoftS = softS;
    }
  };
  const parts = () =>
    ["normal", "slave", "pubsub"].map((name, i) => `${name} ${limitOf(i).join(" ")}`);
  return {
    name: "client-output-buffer-limit",
    get: () => parts().join(" "),
    parts,
    set: (text) => {
      const limits = parseLimits(text);
      if (typeof limits === "string") return limits;
      for (const [number, limit] of limits) setLimit(number, limit);
      return null;
    },
  };
}

/** Returns the limits of the classes that `text` names, or an error message. */
function parseLimits(text: string): Map<number, Limit> | string {
  const words = text.trim().split(/\s+/), limits = new Map<number, Limit>();
  if (words.length % 4 !== 0) return "Wrong number of arguments in buffer limit configuration.";
  for (let i = 0; i < words.length; i += 4) {
    const number = CLASSES.get(words[i].toLowerCase());
    if (number === undefined) {
      return "Invalid client class specified in buffer limit configuration.";
    }
    const hard = parseMemory(words[i + 1]), soft = parseMemory(words[i + 2]);
    const softS = parseTime(words[i + 3], "s");
    if (
      hard === null || soft === null || hard > LONG_MAX || soft > LONG_MAX || softS === null ||
      softS < 0n || softS >= 2n ** 31n
    ) {
      return INVALID_NUMBER;
    }
    // Output is checked only after this much has accumulated, so a lower limit would not hold.
    if (number === NORMAL && hard > 0n && hard < CLIENT_OUTPUT_BYTES_MIN) {
      return `the hard limit of normal clients must be 0 (unlimited) or at least ${CLIENT_OUTPUT_BYTES_MIN}`;
    }
    limits.set(number, [hard, soft, softS]);
  }
  return limits;
}
