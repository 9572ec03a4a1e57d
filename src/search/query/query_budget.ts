// The memory that queries may hold outside `maxmemory`. All workers share one budget:
//
//   1/4   a pool for running queries
//   1/2   one large query at a time
//   1/4   cursors (`cursor_store.ts`)
//
// A query that outgrows the pool becomes the large query. If another query already has that role,
// the growing query frees all its memory, waits in line and starts again. The large query never
// waits, so there is no deadlock.
//
// Results from other shard groups are charged when they are merged. Until then, `reserveTransfer()`
// limits them. It takes nothing from the parts above, which this node's own group needs to answer.
import { SearchError } from "../definition.ts";
import { BUDGET } from "../memory/index_memory.ts";
import { sleep } from "../../runtime/sleep.ts";

/** The pool is granted in these units, so that few charges touch shared memory. */
const UNIT_BYTES = 16_384;
/** A query that needs more than this may use only half of the pool, so small ones rarely wait. */
const SMALL_BYTES_MAX = 2 ** 20;
const POLL_MS = 2;

/**
 * Thrown by `charge()` if the query can only continue as the large query, and another query has
 * that role.
 */
export class BudgetBusy extends SearchError {
  constructor() {
    super("TRYAGAIN other queries are using the memory for queries (search-query-memory)");
  }
}

/**
 * The end of this worker's queue of queries that wait to become the one large query. Only the first
 * in the queue polls.
 */
let line: Promise<void> = Promise.resolve();

/** The end of this worker's queue in `reserveTransfer()`. */
let transferLine: Promise<void> = Promise.resolve();

/** Throws if one query may not hold `bytes` of a budget of `totalBytes`. */
export function checkQueryBytes(bytes: number, totalBytes: number): void {
  if (bytes <= totalBytes / 2) return;
  throw new SearchError(
    `TOOLARGE the query needs more than ${Math.floor(totalBytes / 2)} bytes, half of ` +
      "search-query-memory: ask for fewer rows or fields, or use a cursor",
  );
}

/**
 * Waits until the results in transit to this node take at most an eighth of the budget, and adds
 * `bytes` to them. Returns the function that releases the bytes.
 */
export async function reserveTransfer(
  words: Int32Array,
  bytes: number,
  totalBytes: number,
): Promise<() => void> {
  const units = Math.ceil(bytes / UNIT_BYTES);
  const release = () => void Atomics.sub(words, BUDGET.transferUnits, units);
  await (transferLine = transferLine.then(async () => {
    while (Atomics.add(words, BUDGET.transferUnits, units) * UNIT_BYTES > totalBytes / 8) {
      release();
      await sleep(POLL_MS);
    }
  }));
  return release;
}

/** One query's share of the budget. Sizes are estimates that include the objects' overhead. */
export class QueryBudget {
  /** Whether this is the one query that may currently outgrow the shared pool. */
  isLarge = false;
  #usedBytes = 0;
  #grantedBytes = 0;
  #poolUnits = 0;
  #isQueued = false;

  /** `words` is the memory of the indexes, and `totalBytes` the budget of the whole server. */
  constructor(readonly words: Int32Array, readonly totalBytes: number) {}

  /** Charges memory to the query. Throws a SearchError if it is not available. */
  charge(bytes: number): void {
    if ((this.#usedBytes += bytes) > this.#grantedBytes) this.#grow();
  }

  release(bytes: number): void {
    this.#usedBytes -= bytes;
  }

  /** Releases all memory of the query, which may then start again. */
  free(): void {
    this.#leavePool();
    if (this.isLarge) Atomics.add(this.words, BUDGET.servedTicket, 1);
    this.isLarge = this.#isQueued = false;
    this.#usedBytes = this.#grantedBytes = 0;
  }

  /** Resolves when this query becomes the large query. `free()` passes that role on. */
  waitForTurn(): Promise<void> {
    const { words } = this, ticket = Atomics.add(words, BUDGET.nextTicket, 1);
    this.#isQueued = true;
    return line = line.then(async () => {
      while (Atomics.load(words, BUDGET.servedTicket) !== ticket) {
        await sleep(POLL_MS);
      }
      if (this.#isQueued) this.#becomeLarge();
      else Atomics.add(words, BUDGET.servedTicket, 1);
    });
  }

  #grow(): void {
    const { words, totalBytes } = this, usedBytes = this.#usedBytes;
    checkQueryBytes(usedBytes, totalBytes);
    const units = Math.ceil((usedBytes - this.#grantedBytes) / UNIT_BYTES);
    const poolBytes = (Atomics.add(words, BUDGET.poolUnits, units) + units) * UNIT_BYTES;
    this.#poolUnits += units;
    this.#grantedBytes += units * UNIT_BYTES;
    if (poolBytes <= totalBytes / (usedBytes > SMALL_BYTES_MAX ? 8 : 4)) return;
    const served = Atomics.load(words, BUDGET.servedTicket);
    if (Atomics.compareExchange(words, BUDGET.nextTicket, served, served + 1) !== served) {
      throw new BudgetBusy();
    }
    this.#becomeLarge();
  }

  #becomeLarge(): void {
    this.#leavePool();
    this.isLarge = true;
    this.#grantedBytes = this.totalBytes / 2;
  }

  #leavePool(): void {
    Atomics.sub(this.words, BUDGET.poolUnits, this.#poolUnits);
    this.#poolUnits = 0;
  }
}
