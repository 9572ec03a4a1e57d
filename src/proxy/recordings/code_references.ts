// Recognizes the code that stands where a secret might: a variable, a call or a template's placeholder.

/** A placeholder of a shell, a template or a manual. */
const PLACEHOLDER: RegExp = /^(?:\$[({]|\$[A-Z_][A-Z\d_]*(?![\w$])|\{\{|%\(|\{\w+\}|<[\w -]+>)/;
/** Names with dots between them. The second group is set if a call or an index follows. */
const PATH: RegExp = new RegExp(
  String.raw`^([A-Za-z_$][\w$]*(?:\??\.[A-Za-z_$][\w$]*)*)` +
    String.raw`(?:([([](?:\\*["']|[\w.]*[)\],=([]))|(?![\w$~+/=@#%^&*-]|[.!:]\w))`,
);
/** A name has at most one short number, as in `S3_API_KEY` or `oauth2Client`. */
const NAME: RegExp = /^(?=.{1,48}$)\D+(?:\d{1,3}\D*)?$/;
const SHORT_HUMPS: RegExp = /(?:[A-Z]{1,3}[a-z]{1,2}){4}/;
/** A password may have a dot too, so a path counts only with one of these words. */
const CREDENTIAL_WORD: RegExp = /key|token|secret|password|credential|auth|env|config|settings/i;
const VARIABLE_ENDING: RegExp = /[a-z\d](?:Key|Token)$|_(?:key|token|KEY|TOKEN)$/;

export function beginsWithPlaceholder(text: string): boolean {
  return PLACEHOLDER.test(text);
}

/** Whether a text begins with code. */
export function beginsWithCode(text: string): boolean {
  if (beginsWithPlaceholder(text)) return true;
  const [, path = "", bracket] = PATH.exec(text) ?? [];
  const names: string[] = path.split(".");
  if (!names.every((name) => NAME.test(name) && !SHORT_HUMPS.test(name))) return false;
  return bracket !== undefined || (names.length > 1 ? CREDENTIAL_WORD : VARIABLE_ENDING).test(path);
}
