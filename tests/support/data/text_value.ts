// Seeded ASCII text that compresses about as well as model output.
import type { Random } from "../store/store_access.ts";

const SYLLABLES = ["ra", "ton", "mi", "sel", "ka", "vor", "ne", "lu", "pe", "dan", "is", "qu"];

/** Returns words from a vocabulary of a few hundred, mixed with numbers. */
export function sentence(random: Random, bytes: number): string {
  let text = "";
  while (text.length < bytes) {
    const count = 1 + random.below(3);
    for (let i = 0; i < count; i++) text += SYLLABLES[random.below(SYLLABLES.length)];
    text += random.below(4) === 0 ? ` 0.${random.below(1000)}, ` : " ";
  }
  return text.slice(0, bytes);
}
