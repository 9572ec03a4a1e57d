// Shared set-up of the tests of model SDKs.
import type { MockModel } from "../../support/proxy/mock_model.ts";

/**
 * Counts the model's calls. Each input of an embedding request is claimed on its own, so two workers
 * may send one of its two inputs each. Such a call counts as half.
 */
export function requestsComputed({ calls }: MockModel): number {
  const shares = calls.map(({ url, json }) =>
    url.endsWith("/embeddings") ? json.input.length / 2 : 1
  );
  return shares.reduce((sum, share) => sum + share, 0);
}
