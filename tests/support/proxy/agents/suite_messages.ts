// The messages between a test and the process that runs an SDK's suite, each one line of JSON.

/** The address of each API, without its version. */
export type BaseUrls = Readonly<Record<"openai" | "anthropic" | "gemini", string>>;

export interface SuiteRequest {
  readonly sdk: string;
  /** The scenarios of agents, or questions that were never recorded. */
  readonly group: "agents" | "misses";
  readonly urls: BaseUrls;
}

/** By the title of each scenario, the texts that it received, or why it failed. */
export type Outcomes = Record<string, { readonly texts?: string[]; readonly error?: string }>;
