// Replaces the secrets of a request, in two passes. The first takes those of a known form, and is all
// that 0.12.0 had. The second takes those that only a name reveals. The scan of a folder repeats both,
// so a file of that release gets the same text as its request.
import { namedSecretsIn } from "./named_secrets.ts";
import { outsideMedia, type SecretFinder, secretFinder } from "./secret_formats.ts";
import { SecretMask } from "./secret_mask.ts";
import { SuspectFields } from "./suspect_fields.ts";

const findByForm: SecretFinder = secretFinder("request");
const findByName: SecretFinder = outsideMedia(namedSecretsIn);
const findAll: SecretFinder = (text) => findByName(text).concat(findByForm(text));

export class RequestMask {
  readonly #known: readonly string[];
  readonly #byForm: SecretMask;
  readonly #byName: SecretMask = new SecretMask([], findByName);
  readonly #fields: SuspectFields = new SuspectFields((secret) => this.#byName.learn(secret));

  /** `shortKeys` are the request's credentials that may be words. */
  constructor(known: Iterable<string> = [], readonly shortKeys: Iterable<string> = []) {
    this.#known = [...known];
    this.#byForm = new SecretMask(this.#known, secretFinder("request", shortKeys));
  }

  apply(text: string): string {
    const first: string = this.#byForm.apply(text);
    const second: string = this.#byName.apply(this.#fields.mask(first));
    // A new mask may uncover a secret of a known form.
    return second === first ? first : new SecretMask([], findAll).apply(second);
  }

  /** Returns the mask for the answer to a request whose masked text is `request`. */
  forAnswer(request: string): SecretMask {
    const secrets: string[] = [...this.#known, ...this.#byForm.learned, ...this.#byName.learned];
    return new SecretMask(secrets).forAnswer(request, this.shortKeys);
  }
}
