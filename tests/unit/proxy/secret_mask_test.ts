// Which texts of a recording are masked as secrets, and which similar ones stay.
import assert from "node:assert/strict";
import { Credentials, issuedTokens } from "../../../src/proxy/recordings/credentials.ts";
import { MASK, secretFinder } from "../../../src/proxy/recordings/secret_formats.ts";
import { SecretMask, withoutWords } from "../../../src/proxy/recordings/secret_mask.ts";
import { cpuMs } from "../../support/cpu_time.ts";
import { fakeKey } from "../../support/proxy/secret_exchanges.ts";
import fc from "../../support/seeded_fast_check.ts";

const RANDOM: string = "fake7Text".repeat(4);
const JWT_CLAIMS: string = "eyJhbGciOiJub25lIn0.eyJzdWIiOiJmYWtlIn0.";

function masked(text: string, ...known: string[]): string {
  return new SecretMask(known).apply(text);
}

/** Returns a text as it is, inside JSON, and inside JSON in a string. */
function escapings(text: string): string[] {
  return [text, JSON.stringify(text), JSON.stringify(JSON.stringify(text))];
}

Deno.test("keys, named tokens and the secrets in URLs are masked, however they are escaped", () => {
  const keys: string[] = [
    fakeKey(1),
    `hf_${"fake".repeat(8)}`,
    `ek_${MASK}`,
    `AIza${RANDOM.slice(1)}`,
    `AKIA${"FAKE".repeat(4)}`,
    JWT_CLAIMS + RANDOM,
  ];
  const places: [template: string, secret: string][] = [
    ...keys.map((key): [string, string] => ["@ and\n@, a%3D@.", key]),
    ["/keys/@", fakeKey(1)],
    [`@ data:image/png;base64,${"A".repeat(9000)}\n@`, fakeKey(1)],
    ["Authorization: Bearer @.", RANDOM],
    ["OTHER_API_KEY=@\nIt is @.", RANDOM],
    ['{"access_token": "@"}', RANDOM],
    ["https://h.example/a.png?se=1&sig=@&sp=r", `${RANDOM}%3D`],
    ["-----BEGIN PRIVATE KEY-----@-----END PRIVATE KEY-----", `\n${RANDOM}\n${RANDOM}\n`],
    ['{"server_url":"https://h.example/s/@/mcp"}', `${RANDOM}==`],
    ['{"server_url":"https://h.example/@/mail"}', "123e4567-e89b-12d3-a456-42661417400a"],
    ['{"mcp_servers":[{"tools":["a"]},{"url":"https://h.example/sse?configuration1=@"}]}', RANDOM],
  ];
  for (const [template, secret] of places) {
    assert.deepEqual(
      escapings(template.replaceAll("@", secret)).map((text) => masked(text)),
      escapings(template.replaceAll("@", MASK)),
    );
  }
});

Deno.test("names, code, base64 and other URLs are not masked", () => {
  const texts: string[] = [
    "sk-learn-compatible-estimators xai-grok-4-fast-reasoning-latest hf_hub_download_with_retry",
    `API_KEY=\n${RANDOM}`,
    `task-${RANDOM} a+AIza${RANDOM.slice(1)} AKIA${"FAKE".repeat(4)}/`,
    "api_key=getOpenAIKeyFromEnvironment(), Bearer YOUR_ACCESS_TOKEN_GOES_HERE",
    `{"next_page_token":"${RANDOM}","url":"https://h.example/${RANDOM}"}`,
    '{"server_url":"https://h.example/text-embedding-ada-002/documentation"}',
  ];
  for (const text of texts.flatMap(escapings)) assert.equal(masked(text), text);
});

Deno.test("passwords are masked in requests and answers, however they are escaped", () => {
  const places: [template: string, secret: string][] = [
    ['{"user":"a","password":"#"}', "a"],
    ['{"Password" : "#", "next": "b"}', 'two \\" words\\\\'],
    ["{'password': '#'}", "a b"],
    ["postgres://app:#@db/app redis://:#@[::1]", "p@ss:1"],
    ["https://#@git.example/a", RANDOM],
  ];
  for (const [template, secret] of places) {
    for (const mask of [new SecretMask([]), new SecretMask([]).forAnswer("")]) {
      assert.deepEqual(
        escapings(template.replaceAll("#", secret)).map((text) => mask.apply(text)),
        escapings(template.replaceAll("#", MASK)),
      );
    }
  }
});

Deno.test("a password's string is found at any depth of nesting, whatever it contains", () => {
  const password = fc.string({ unit: fc.constantFrom(...'a"\\\n:é'), minLength: 1 });
  fc.assert(fc.property(password, (text) => {
    const nested = (value: string): string[] =>
      escapings(JSON.stringify({ password: value, a: "b" }));
    assert.deepEqual(nested(text).map((it) => masked(it)), nested(MASK));
  }));
});

Deno.test("variables, and longer names of a password, are masked only in a request", () => {
  const places: [template: string, secret: string][] = [
    ["HOME=/\nDB_PASSWORD=#\nUSER=a", "fake1pw!"],
    ["export GITLAB_TOKEN=#; ls", "glpat-fake2"],
    ['APP_SECRET="#"', "two words 1"],
    ["STRIPE_KEY=#", "12345678"],
    ["HASH_SECRET=#", "$2b$10$fake"],
    ["MAIL_PASSWORD=#", "john.doe12"],
    ["MAIL_KEY=#", "SG.fake1Key2.fake3Key4"],
    ['{"new_password":"#"}', "a"],
  ];
  for (const [template, secret] of places) {
    const texts: string[] = escapings(template.replace("#", () => secret));
    assert.deepEqual(texts.map((it) => masked(it)), escapings(template.replace("#", MASK)));
    assert.deepEqual(texts.map((it) => new SecretMask([]).forAnswer("").apply(it)), texts);
  }
});

Deno.test("code, templates and plain values are not taken for secrets", () => {
  const texts: string[] = [
    "const apiKey = process.env.S3_API_KEY;",
    "accessToken = oauth2Client.credentials.access_token",
    "{ apiKey: getS3ApiKeyFromVault(), authToken: oauth2AccessToken }",
    'S3_KEY=os.environ["S3"]\nA_KEY=base64.b64decode(text)\nB_KEY=settings.s3_key',
    "A_KEY=${S3_SECRET_KEY}\nB_KEY=$S3_SECRET_KEY\nC_KEY=$(cat_s3_key)\nD_KEY={{s3_secret}}",
    "A_KEY=short1\nB_TOKEN=without-a-digit\nMAX_TOKENS=12345678",
    "postgres://user:password@db postgres://app:${DB_PASSWORD}@db ssh://git@h.example/a",
    "http://localhost:8080,ann@h.example http://h.example:80/@ann",
    '{"password":"","properties":{"password":{"type":"string"}}}',
  ];
  for (const text of texts.flatMap(escapings)) assert.equal(masked(text), text);
});

Deno.test("a password is masked where it is repeated, unless it may be a word", () => {
  for (
    const [password, repeated] of [["fake1pass", MASK], ["test", "test"], ["12345678", "12345678"]]
  ) {
    const mask: SecretMask = new SecretMask([]);
    const request: string = mask.apply(JSON.stringify({ password }));
    assert.equal(mask.forAnswer(request).apply(`It is ${password}.`), `It is ${repeated}.`);
  }
});

Deno.test("a short key is masked only where it stands as a credential", () => {
  const apply = (key: string, text: string): string =>
    new SecretMask([], secretFinder("answer", [key])).apply(text.replaceAll("#", key));
  const credentials: string = 'Bearer #. MASTER_KEY=#\n{"api_key": "#"} x-api-key: # API key: #';
  const prose: string = 'A # of {"key":"#"}, API_KEY=#ing, Bearer #.txt, {"api_key":#}';
  for (const text of escapings(credentials)) {
    assert.equal(apply("test", text), text.replaceAll("#", MASK));
  }
  for (const text of escapings(prose)) {
    assert.equal(apply("test", text), text.replaceAll("#", "test"));
  }
  assert.equal(apply("sk-1", "/a?key=#&b=#"), `/a?key=${MASK}&b=sk-1`);
});

Deno.test("the time of masking grows with the length of a text, not with its square", () => {
  const units: string[] = [
    "\\",
    "://a:",
    "A_KEY=",
    "A_KEY=a.",
    '"password":"\\',
    '"password":"#",',
    "://a:#@b ",
  ];
  for (const unit of units) {
    const [shortMs, longMs] = [2000, 32_000].map((count) => {
      const text: string = Array.from({ length: count }, (_, i) => unit.replace("#", `p${i}`)).join(
        "",
      );
      const startMs: number = cpuMs();
      const mask: SecretMask = new SecretMask([], secretFinder("request", ["test"]));
      mask.forAnswer(mask.apply(text), ["test"]).apply(text);
      return cpuMs() - startMs;
    });
    assert.ok(longMs < 64 * Math.max(shortMs, 10), `${unit}: ${shortMs} and ${longMs} ms`);
  }
});

Deno.test("every key of a long list is masked", () => {
  const keys: string[] = Array.from({ length: 1000 }, (_, i) => fakeKey(i));
  assert.equal(masked(keys.join()), keys.map(() => MASK).join());
});

Deno.test("a text as long as the largest request is searched", () => {
  const picture: string = `"data:image/png;base64,${"A".repeat(30_000_000)}"`;
  assert.ok(masked(picture + fakeKey(1)) === picture + MASK);
});

Deno.test("a request's credentials are secrets, but not the names and IDs beside them", () => {
  const { secrets, placeholders } = new Credentials(
    [
      ["authorization", "AWS4-HMAC-SHA256 SignedHeaders=content-type;host, Signature=f00dfeed1234"],
      ["cookie", "preferred-theme=solarized-dark; session=f00dfeed5678"],
      ["helicone-auth", "Bearer some/gateway-key"],
      ["idempotency-key", RANDOM],
      ["x-api-key", "unused"],
      ["x-portkey-provider", "azure-openai"],
    ],
    [],
  );
  const forms: string[] = ["some/gateway-key", "some%2Fgateway-key", "some\\/gateway-key"];
  assert.deepEqual([...secrets], ["f00dfeed1234", "f00dfeed5678", ...forms]);
  assert.equal(withoutWords("a\\nunused unused2", placeholders), `a\\n${MASK} unused2`);
});

Deno.test("issuedTokens() takes the fields that mean a token", () => {
  const answer: object = {
    access_token: "some-plain-token",
    token: RANDOM,
    api_key: "not_configured",
    next_page_token: "f00dfeed1234",
    id: "f00dfeed5678",
  };
  assert.deepEqual(issuedTokens(JSON.stringify(answer)), ["some-plain-token", RANDOM]);
});

Deno.test("an answer keeps what SDKs read of a token, and what its request has in clear", () => {
  const mask: SecretMask = new SecretMask([]).forAnswer("Use f00dfeed1234.");
  const answer: string = mask.apply(`ek_${RANDOM} ${JWT_CLAIMS}${RANDOM} api_key=f00dfeed1234`);
  assert.equal(answer, `ek_${MASK} ${JWT_CLAIMS}${MASK} api_key=f00dfeed1234`);
  assert.equal(masked(answer), `${MASK} ${MASK} api_key=${MASK}`);
});

Deno.test("a stream is masked like its whole text, wherever its events divide that", () => {
  const words = fc.array(fc.constantFrom(fakeKey(1), "own-secret-key", "a", '"', "\n", "é"));
  fc.assert(fc.property(words, fc.array(fc.nat(120)), (chosen, cuts) => {
    const text: string = chosen.join(" ");
    const starts: number[] = [0, ...cuts.sort((a, b) => a - b)];
    const events: string[] = starts.map((start, i) =>
      JSON.stringify({ id: "a", delta: { content: text.slice(start, starts[i + 1]) } })
    );
    const lines: string = new SecretMask(["own-secret-key"]).applyToStream(events.join("\n"));
    const pieces: string[] = lines.split("\n").map((line) => JSON.parse(line).delta.content);
    assert.equal(pieces.join(""), masked(text, "own-secret-key"));
  }));
});

Deno.test("the events of a response that repeat a whole text are not joined", () => {
  const stream = (key: string): string =>
    `data: {"type":"response.output_text.done","text":"It is ${key}"}\n\n`.repeat(2);
  assert.equal(new SecretMask([]).applyToStream(stream(fakeKey(1))), stream(MASK));
});

Deno.test("masking leaves JSON valid, and changes nothing the second time", () => {
  const unit = fc.constantFrom(
    ...['"', "\\", "\n", " ", "=", "/", "Bearer ", "api_key", '"server_url":"https://h/'],
    ...[fakeKey(1), RANDOM, "PRIVATE KEY-----", "-----END", "?sig="],
    ...['"password":"', "'password': '", "a://b:", "@h", "A_KEY=", "pass1234", ","],
  );
  fc.assert(
    fc.property(fc.string({ unit, maxLength: 12 }), (text) => {
      const once: string = masked(JSON.stringify([text, 12345678, { password: text }, text]));
      assert.equal(JSON.parse(once).length, 4);
      assert.equal(masked(once), once);
    }),
    { numRuns: 2000, examples: [[`${fakeKey(1)}Bearer placeholderBearer ${RANDOM}`]] },
  );
});
