// The exchanges that a server of 215bb6a (0.10.0) recorded in tests/fixtures/recordings-215bb6a, with
// their secrets in clear. Each request had `GATEWAY_KEY` as its bearer token.
import { CHAT, chat } from "./proxy_client.ts";

export const GATEWAY_KEY: string = "fake-gateway-key-1";

/** Returns a key in OpenAI's format. */
export function fakeKey(digit: number): string {
  return `sk-${`fake${digit}Key`.repeat(4)}`;
}

export function mcpRequest(secret: string): object {
  return {
    input: "a",
    tools: [{ type: "mcp", server_url: `https://mcp.example/s/${secret}/mcp` }],
  };
}

export const SECRET_EXCHANGES: readonly (readonly [path: string, body: object, answer: object])[] =
  [
    [CHAT, chat(`OPENAI_API_KEY=${fakeKey(1)}`), { key: fakeKey(1) }],
    [CHAT, chat(`Is ${fakeKey(2)} valid?`), { isValid: true }],
    [CHAT, chat(`Is ${fakeKey(3)} valid?`), { isValid: false }],
    [CHAT, chat(`My key is ${GATEWAY_KEY}.`), { key: GATEWAY_KEY }],
    [CHAT, chat("Is placeholder-key a word?"), { isWord: false }],
    ["/oauth/token", {}, { access_token: "fake4Token".repeat(3) }],
    ["/v1/responses", mcpRequest("fake5Path".repeat(3)), { id: "r1" }],
  ];

export const SHORT_KEY: string = "sk-1fake";

/**
 * The exchanges that a server of 7136592 (0.11.0) recorded in tests/fixtures/recordings-7136592, with
 * `SHORT_KEY` as their bearer token. It masked keys and code, but no passwords.
 */
export const PASSWORD_EXCHANGES: typeof SECRET_EXCHANGES = [
  [CHAT, chat("Review: const apiKey = process.env.S3_API_KEY"), { isCode: true }],
  [CHAT, chat(`Is ${fakeKey(2)} valid?`), { isValid: true }],
  [CHAT, chat(`MASTER_KEY=${SHORT_KEY}\nDB_PASSWORD=fake1pass\n`), { lineCount: 2 }],
  [CHAT, chat(`Authorization: Bearer ${SHORT_KEY}`), { key: SHORT_KEY }],
  [CHAT, chat(`APP_SECRET=v1:${fakeKey(3)}:eu`), { isPartlyMasked: true }],
  [CHAT, chat("Open postgres://app:fake2pass@db/app"), { url: "postgres://app:fake2pass@db/app" }],
  ["/login", { password: "fake3pass" }, { role: "admin" }],
  ["/login", { password: "fake4pass" }, { role: "guest" }],
  ["/jobs", { note: fakeKey(4) }, { state: "queued" }],
  ["/jobs", { note: fakeKey(4) }, { state: "done" }],
];

/**
 * The exchanges that a server of 8a1f8a7 (0.12.0) recorded in tests/fixtures/recordings-8a1f8a7, with
 * `SHORT_KEY` as their bearer token, and with `baggage`. It masked no secrets in YAML, and no field `token`.
 */
export const NAMED_EXCHANGES: typeof SECRET_EXCHANGES = [
  [CHAT, chat("password: fake1pass"), { role: "admin" }],
  [CHAT, chat("password: fake2pass"), { role: "guest" }],
  [CHAT, chat(`secret = fake3pass\nIs ${fakeKey(1)} valid?`), { isValid: true }],
  [CHAT, chat(`secret = fake3pass\nIs ${fakeKey(2)} valid?`), { isValid: false }],
  [CHAT, chat(`app_secret: v1:${fakeKey(3)}:eu\npwd: fake4pass`), { isPartlyMasked: true }],
  [CHAT, chat("Use fake5Token1234", { token: "fake5Token1234" }), { token: "fake5Token1234" }],
  [CHAT, chat("a", { headers: { a: `Bearer ${SHORT_KEY}`, b: "c" } }), { headerCount: 2 }],
  [CHAT, chat("Vote", { temperature: 1 }), { vote: 1 }],
  [CHAT, chat("Rate passphrase: fake6pass", { temperature: 1 }), { rating: 1 }],
];
