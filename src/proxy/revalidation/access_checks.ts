// The checks of binary answers, such as speech and pictures, whose request has a credential.
//
// Such an answer may be sampled, so it is not compared. Any binary answer of the model shows that it
// still accepts the credential, and grants these entries a warranty of their own.
import { AnswerChecks } from "./answer_checks.ts";
import { withMatches } from "./check_coverage.ts";
import { MATCHES_PER_WARRANTY } from "./check_gate.ts";
import type { Comparison } from "./checks.ts";
import type { Finding } from "./sample.ts";

/** It takes the place of the model's name in such an answer. No comparable answer shares its subject. */
export const UNCOMPARED: string = "\0binary";

export class AccessChecks extends AnswerChecks {
  override allowsAudit(): boolean {
    return false;
  }

  /** The fresh answer is at least as likely to be right. */
  override keeps(): boolean {
    return false;
  }

  override takeRepeat(): Promise<boolean> {
    return Promise.resolve(false);
  }

  protected override async judge({ samples, departure }: Comparison): Promise<Finding[]> {
    const findings: Finding[] = samples.map((sample) => ({ ...sample, verdict: "same" }));
    // No warranty may cover the entries from before an update of their server.
    if (departure.markedAtMs !== this.marks.markedAtMs) return findings;
    const nowMs = this.parts.clock.nowMs();
    await this.apply((warranty) => {
      const { known } = warranty;
      return { ...known, coverage: withMatches(known, samples, warranty, nowMs) };
    });
    return findings;
  }

  protected override worthOf(): Promise<number> {
    return Promise.resolve(MATCHES_PER_WARRANTY);
  }
}
