// A no-op replacement for the engine's per-batch statistics, used to measure their cost. No server
// flag turns them off.
import type { BatchAccounts } from "../../src/engine/batch_accounts.ts";
import type { Services } from "../../src/commands/services.ts";
import type { WorkerMetrics } from "../../src/telemetry/metrics.ts";
import type { ReplyWriter } from "../../src/protocol/reply_writer.ts";

/** The public interface of BatchAccounts. */
type Accounts = Pick<BatchAccounts, keyof BatchAccounts>;

class SilentAccounts implements Accounts {
  isEach = false;
  logsAll = false;
  notesLookups = false;
  readonly isMonitored = false;
  readonly aloneMs = 0;

  constructor(readonly services: Services, readonly metrics: WorkerMetrics) {}

  begin(): void {}
  cancel(): void {}
  endSingle(): void {}
  noteAlone(): void {}
  noteLate(): void {}
  noteRefused(): void {}
  endNested(): void {}
  endScript(): void {}
  flush(): void {}
  countLateErrors(): void {}
  noteLookup(): void {}
  noteMonitored(): void {}
  end(): void {}

  noteShort(): boolean {
    return true;
  }

  beginNested(): number {
    return 0;
  }

  rejectNested(_: unknown, error: string): string {
    return error;
  }

  beginAlone(): number {
    return 0;
  }

  countErrors(reply: ReplyWriter): void {
    reply.out.errors.length = 0;
  }
}

export { SilentAccounts as BatchAccounts };
