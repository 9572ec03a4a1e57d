// The defaults of the flags that decide which recorded requests are equal.
import type { MatchingFlags } from "../../../src/proxy/recordings/request_matcher.ts";

export const NO_MATCHING_FLAGS: MatchingFlags = {
  proxyCachePaths: [],
  proxyRowRules: [],
  proxyIgnoredFields: [],
  proxyIgnoredHeaders: [],
  proxyKeptNames: [],
  proxyRecordedHeaders: [],
};
