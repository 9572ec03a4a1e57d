// A time slice that is always over and yields instantly, so that tests can count the yields.
import type { Turns } from "../../../src/server/loop_turns.ts";

export class CountedTurns implements Turns {
  readonly isDue = true;
  count = 0;

  wait(): Promise<void> {
    this.count++;
    return Promise.resolve();
  }
}
