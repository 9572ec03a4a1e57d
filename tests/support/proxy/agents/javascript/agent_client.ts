// What the scenarios need of an SDK. A client has only the features that its SDK and API have.

export const API_KEY = "not-a-key";

/** Sends the next message of a conversation, and returns the answer. */
export type Say = (text: string) => Promise<string>;

export interface Jobs {
  readonly canStream: boolean;
  /** Returns the ID. If streamed, it leaves the stream after the first event. */
  start(prompt: string, isStreamed: boolean): Promise<string>;
  cancel(id: string): Promise<unknown>;
  poll(id: string): Promise<{ status: string; text: string }>;
}

export interface Upload {
  /** Asks a question about the file. */
  ask(prompt: string, isStreamed: boolean): Promise<string>;
  readonly storage?: { describe(): Promise<unknown>; remove(): Promise<unknown> };
}

export interface Batch {
  hasEnded(): Promise<boolean>;
  results(): Promise<string[]>;
}

export interface AgentClient {
  /** Whether the API reports an overload inside a stream with status 200. */
  readonly hasOverloadEvents?: boolean;
  ask?(prompt: string, isStreamed: boolean): Promise<string>;
  /** Runs the tool loop with `weather()`, and returns the last answer. */
  runTools?(prompt: string, isStreamed: boolean): Promise<string>;
  converse?(title: string, isStreamed: boolean): Say | Promise<Say>;
  readonly jobs?: Jobs;
  upload?(name: string, text: string): Promise<Upload>;
  startBatch?(prompts: string[]): Promise<Batch>;
}

/** An SDK's clients, by the name of their API. */
export type AgentClients = Record<string, AgentClient>;

export const WEATHER = { name: "weather", description: "Returns the weather in a city" };

export const WEATHER_SCHEMA = {
  type: "object" as const,
  properties: { city: { type: "string" as const } },
  required: ["city"],
  additionalProperties: false,
};

export function weather({ city }: { city: string }): string {
  return `rain in ${city}`;
}

/** More steps than any tool loop or job of the simulated providers takes. */
export const STEPS_MAX = 6;
