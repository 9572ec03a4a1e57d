// The notation in which the growth and command benchmarks write commands for a size N.
//
//   A; B        two commands
//   'a b'       one argument with spaces
//   {n} {mid}   N, and N / 2
//   {text}      N letters
//   {pad}       200 letters
//   {vector}    one argument of 6 KiB, the size of an embedding
//   [f# v]      these arguments N times, with # from 1 to N
//   <t#|>       the same within one argument
//   * A         the command N times, with # from 1 to N
//   & A         another client sends the command, and may block or stay subscribed
import { encodeCommands } from "../../tests/support/engine/engine_client.ts";

const VECTOR = "v".repeat(6144);
const PAD: string = "p".repeat(200);

export interface Request {
  /** The request in RESP, with one character per byte. */
  readonly text: string;
  readonly commandCount: number;
  readonly isFromOther: boolean;
}

/**
 * Returns a script's requests for one size. Consecutive commands of the main client form one
 * pipeline.
 */
export function expand(script: string, size: number): Request[] {
  const requests: { text: string; commandCount: number; isFromOther: boolean }[] = [];
  for (const command of script.split("; ")) {
    const [, repeats, other, body] = /^(\* )?(& )?(.*)$/s.exec(command)!;
    const sized = body.replaceAll("{n}", String(size)).replaceAll("{mid}", String(size >> 1))
      .replaceAll("{text}", () => "a".repeat(size))
      .replace(/<([^<> ]*#[^<> ]*)>/g, (_, part) => numbered(part, size).join(""));
    const lines = repeats === undefined
      ? [sized.replace(/(?<= )\[([^\]]*#[^\]]*)\]/g, (_, part) => numbered(part, size).join(" "))]
      : numbered(sized, size);
    for (const line of lines) {
      const text = encodeCommands([wordsOf(line)]), last = requests.at(-1);
      if (other === undefined && last?.isFromOther === false) {
        last.text += text;
        last.commandCount++;
      } else requests.push({ text, commandCount: 1, isFromOther: other !== undefined });
    }
  }
  return requests;
}

function numbered(text: string, count: number): string[] {
  // The # of a library's `#!lua` line is not a placeholder.
  return Array.from({ length: count }, (_, i) => text.replace(/#(?!!)/g, String(i + 1)));
}

function wordsOf(line: string): string[] {
  return Array.from(line.matchAll(/'([^']*)'|[^ ]+/g), ([word, quoted]) => quoted ?? word)
    .map((word) => word === "{vector}" ? VECTOR : word.replaceAll("{pad}", PAD));
}
