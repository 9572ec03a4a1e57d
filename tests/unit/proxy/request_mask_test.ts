// The secrets that only their names reveal, and the similar texts that stay.
import assert from "node:assert/strict";
import { RequestMask } from "../../../src/proxy/recordings/request_mask.ts";
import { MASK } from "../../../src/proxy/recordings/secret_formats.ts";
import { cpuMs } from "../../support/cpu_time.ts";
import { fakeKey } from "../../support/proxy/secret_exchanges.ts";
import fc from "../../support/seeded_fast_check.ts";

const RANDOM: string = "fake7Text".repeat(2);

function masked(text: string): string {
  return new RequestMask().apply(text);
}

/** Returns a text as it is, as a prompt, and as JSON in a prompt. */
function prompts(text: string): string[] {
  const inPrompts: string[] = [text, JSON.stringify({ text })];
  return [text, ...inPrompts.map((prompt) => JSON.stringify({ prompt }))];
}

Deno.test("a secret after its name is masked in any letter case and format", () => {
  const places: [template: string, secret: string][] = [
    ["environment:\n  POSTGRES_PASSWORD: #\n  A: b", "fake1pw"],
    ["db:\r\npassword: '#'\r\n", "two words 1"],
    ["- name: DB_PASS\n  value: #\n", "12345678"],
    ["[client]\npassword\t=\t#\n", "fa;ke&1!"],
    ["spring.datasource.Password=#", "fake1pw"],
    ["SECRET_KEY = '#'", "Fake(pw1)"],
    ["secret_key_base: #", "fake1pw"],
    ["Server=db;User Id=app;Pwd=#;Pooling=no", "fake1pw"],
    ["connect(passwd=#)", "fake1pw"],
    ['clientSecret := "#"', "fake1pw"],
    ["'api-key' => '#',", "fake1pw"],
    ["gitlab_token: #", "glpat-fake2"],
    ["stripeKey: #", "rk_fake_1"],
    ["token: #", RANDOM],
    ["secret: #", `/${RANDOM}`],
    ["passphrase = #", "FaKeTeXtAbCdEf"],
  ];
  for (const [template, secret] of places) {
    assert.deepEqual(
      prompts(template.replace("#", () => secret)).map(masked),
      prompts(template.replace("#", MASK)),
    );
  }
});

Deno.test("prose, code and data after such a name are not masked", () => {
  const texts: string[] = [
    "Password: required. The key: practice. The secret: 42. First pass: 120ms. Hockey: 12-points",
    "password: string; secret: Uint8Array; signingKey: Ed25519PrivateKey",
    'password = form.password1\nsecret = os.environ["S3"]\napi_key = sha256(text)',
    "final_token = token[:-1]\nprivateKey: privateKeyPEM",
    "if password == other123 or Secret::Variant123:",
    "password: ${DB_PASSWORD2}\nsecret: '{{ vault_s3 }}'\npasswd: <your-password-1>",
    "PWD=/home/user1 private_key: ./keys/id_ed25519 api_key: https://h.example/v1/keys",
    "cache_key: user:12345678\nsortKey = created_at_2\nnext_page_token: f00dfeed12345678",
    "key: 2024-report\ntoken: word12345\nmax_tokens: 12345678\nday_key: 2024-01-01",
    'menu_key: "Press 1 to go on"\nmenu_key: item1\nmenu_key: without-a-digit',
  ];
  for (const text of texts.flatMap(prompts)) assert.equal(masked(text), text);
});

Deno.test("the strings of a suspect field are masked, but not a model's input or a schema", () => {
  const bodies: ((secret: string) => object)[] = [
    (token) => ({ token, note: "é" }),
    (it) => ({ é: "é", password: [it, ""], extra_body: { db_passwd: it } }),
    (it) => ({ headers: { "X-Sesame": it }, secrets: { input: it, key: it } }),
    (token) => ({ file: { content: `{"a":1,"b":2}\n${JSON.stringify({ body: { token } })}\n` } }),
  ];
  for (const bodyOf of bodies) {
    assert.equal(masked(JSON.stringify(bodyOf('a"b'))), JSON.stringify(bodyOf(MASK)));
  }
  const withRandom = (it: string): string =>
    JSON.stringify({
      sig: ["plain", it],
      data_sources: [{ endpoint: `https://host1234567890.example/v1/${it}?a=b` }],
    });
  assert.equal(masked(withRandom(RANDOM)), withRandom(MASK));
  const kept: string = JSON.stringify({
    token: 7,
    key: "request-1",
    eos_token: "<|end_of_text|>",
    url: `https://h.example/${RANDOM}`,
    instances: [{ token: "the" }],
    response_format: { properties: { token: { type: "string" } } },
  });
  assert.equal(masked(kept), kept);
});

Deno.test("an answer that repeats such a secret is masked, unless that may be a word", () => {
  const mask: RequestMask = new RequestMask();
  const request: string = mask.apply(JSON.stringify({
    prompt: "password: fake1pass\npwd: 123456",
    passwd: "fake2pass",
    token: "test",
    headers: { model: "gpt-4o-mini", session: RANDOM },
  }));
  assert.equal(
    mask.forAnswer(request).apply(`fake1pass fake2pass ${RANDOM} 123456 test gpt-4o-mini`),
    `${MASK} ${MASK} ${MASK} 123456 test gpt-4o-mini`,
  );
});

Deno.test("RequestMask leaves JSON valid, and changes nothing the second time", () => {
  const unit = fc.constantFrom(
    ...['"', "'", "\\", "\n", " ", "=", ":", ";", ",", "{", "}", "é", "value:", "Bearer "],
    ...["password", "a_key", "A_KEY=", "token", "pass1234", RANDOM, fakeKey(1), '{"token":"'],
  );
  const text = fc.string({ unit, maxLength: 12 });
  fc.assert(
    fc.property(text, text, (a, b) => {
      const once: string = masked(JSON.stringify([a, 12345678, { secret: 12345678, sig: b }, b]));
      assert.equal(JSON.parse(once).length, 4);
      assert.equal(masked(once), once);
    }),
    { numRuns: 3000 },
  );
});

Deno.test("the time of RequestMask grows with the length of a text, not with its square", () => {
  const units: string[] = [
    "key=",
    "pwd:'",
    "pwd ",
    "pwd=#;",
    "pwd=;;",
    '{"token":"#"},',
    "[",
    "\\",
  ];
  for (const unit of units) {
    const [shortMs, longMs] = [1000, 16_000].map((count) => {
      const pieces: string[] = Array.from(
        { length: count },
        (_, i) => unit.replace("#", `fake${i}pw`),
      );
      const startMs: number = cpuMs();
      masked(`[${pieces.join("")}""]`);
      return cpuMs() - startMs;
    });
    assert.ok(longMs < 64 * Math.max(shortMs, 10), `${unit}: ${shortMs} and ${longMs} ms`);
  }
});
