// GEOSEARCH, GEOSEARCHSTORE, GEORADIUS and GEORADIUSBYMEMBER. The search area is covered by a few
// score ranges, and each member in those ranges is tested against it.
import { CHANGE_ALL, defineCommands, keyAfter, keyAt, READ } from "../define_command.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { runInTimeSlices } from "../context/turns.ts";
import { replyTooLarge } from "../../protocol/error_replies.ts";
import { withReadLock } from "../context/locked_read.ts";
import { reuseScoredMembers, ScoredMembers } from "../../keyspace/scored_members.ts";
import { sortShort } from "../../keyspace/short_sort.ts";
import { type Cell, scoreEndOf, scoreOf } from "./geohash.ts";
import { GeoResults } from "./geo_results.ts";
import { readSearch, type SearchForm, type SearchRequest } from "./geo_request.ts";
import type { SearchArea } from "./search_area.ts";
import { runNow, type Work } from "../../runtime/pacing.ts";

/** With more candidates than this, they are filtered in time slices, after the lock is released. */
const UNSLICED_MEMBERS_MAX = 1024;

function cellsToRead(area: SearchArea, { storeIndex, count }: SearchRequest): Cell[] {
  // With very large cells, adjacent neighbours can be the same cell.
  const cells = area.cells().filter(({ x, y }, i, all) =>
    i < 2 || x !== all[i - 1].x || y !== all[i - 1].y
  );
  // Members are stored fastest in score order. Their order affects the result only with COUNT.
  return storeIndex > 0 && count === 0
    ? sortShort(cells, (a, b) => scoreOf(a) - scoreOf(b))
    : cells;
}

/**
 * Copies the candidates in the cells that cover the area. Returns null if the handler must be
 * retried under the lock.
 */
function collectCandidates(
  c: CommandContext,
  area: SearchArea,
  request: SearchRequest,
): GeoResults | null {
  const { sortedSet: { set } } = c, ranges: { from: number; count: number }[] = [];
  let candidateCount = 0;
  for (const cell of cellsToRead(area, request)) {
    const from = set.countTo(scoreOf(cell), false);
    const count = set.countTo(scoreEndOf(cell), false) - from;
    if (!c.mayIterate(count)) return null;
    if (count <= 0) continue;
    ranges.push({ from, count });
    candidateCount += count;
  }
  const found = new GeoResults(area, request, candidateCount);
  const enough = request.isAny ? request.count : Infinity;
  for (const { from, count } of ranges) {
    set.seekRank(from);
    for (let more = count; more > 0; more--) {
      found.add(set);
      // With ANY, stop as soon as there are enough matches.
      if (found.members.count === enough) return found;
      if (more > 1 && !set.next()) break;
    }
  }
  return found;
}

/** Searches the open sorted set, and replies with the results or stores them. */
function search(c: CommandContext, request: SearchRequest): void {
  const { area, storeIndex } = request, { reply } = c;
  const found = area === null ? null : collectCandidates(c, area, request);
  if (area !== null && found === null) return;
  if (storeIndex > 0) return store(c, storeIndex, found);
  if (found === null) return reply.array(0);
  if (found.candidateCount > UNSLICED_MEMBERS_MAX && c.isLocked) {
    const { clientOutputBytesMax } = c.services.settings;
    c.afterUnlock = () => runInTimeSlices(c, sortAndReply(found, clientOutputBytesMax));
    return;
  }
  runNow(found.filterAndSort());
  found.replyTo(reply);
  reuseScoredMembers(found.members);
}

function* sortAndReply(found: GeoResults, bytesMax: number): Work<Finish> {
  yield* found.filterAndSort();
  return (reply) => {
    reply.mark();
    found.replyTo(reply);
    if (reply.out.bytesSinceMark <= bytesMax) return;
    reply.rewind();
    reply.error(replyTooLarge(bytesMax));
  };
}

function store(c: CommandContext, storeIndex: number, found: GeoResults | null): void {
  const event = isSearchStore(c) ? "geosearchstore" : "georadiusstore";
  if (found !== null) runNow(found.filterAndSort(), c.services.reportAlive);
  const stored = found?.chosen() ?? new ScoredMembers();
  if (c.sortedSet.storeResult(storeIndex, stored, event)) c.reply.integer(stored.count);
  reuseScoredMembers(stored);
}

function isSearchStore(c: CommandContext): boolean {
  return c.argIs(0, "GEOSEARCHSTORE");
}

function searchCommand(form: SearchForm) {
  return (c: CommandContext): void => {
    if (c.sortedSet.find(form.source) < 0) return;
    const request = readSearch(c, form);
    if (request !== null) search(c, request);
  };
}

/**
 * Returns the `prepare()` of GEORADIUS and GEORADIUSBYMEMBER. Without STORE or STOREDIST these
 * commands only read, so `prepare()` runs the whole command under a read lock.
 */
function prepareCommand(form: SearchForm) {
  return (c: CommandContext): boolean => {
    const { hits, misses } = c;
    const storeIndex = withReadLock(c, () => {
      if (c.sortedSet.find(form.source) < 0) return 0;
      const request = readSearch(c, form);
      if (request === null) return 0;
      if (request.storeIndex === 0) search(c, request);
      return request.storeIndex;
    });
    if (storeIndex === 0) return false;
    // `run` looks the key up again, so do not count this lookup.
    c.hits = hits;
    c.misses = misses;
    return true;
  };
}

/** The number of values that each GEORADIUS option takes, so that the key spec can skip them. */
const RADIUS_OPTIONS = { COUNT: 1, STORE: 1, STOREDIST: 1 };
const SEARCH: SearchForm = { source: 1, center: "options", mayStore: false };
const SEARCH_STORE: SearchForm = { source: 2, center: "options", mayStore: false };
const RADIUS: SearchForm = { source: 1, center: "position", mayStore: true };
const RADIUS_BY_MEMBER: SearchForm = { source: 1, center: "member", mayStore: true };

const AREA_SYNTAX =
  "from(FROMMEMBER=member | FROMLONLAT=longitude_latitude(longitude:double latitude:double)) " +
  "by(circle(BYRADIUS=radius:double unit(M | KM | FT | MI)) | " +
  "box(BYBOX=width:double height:double unit(M | KM | FT | MI)) | " +
  "polygon(BYPOLYGON=num-vertices:integer vertices(longitude:double latitude:double)...)) " +
  "[order(ASC | DESC)] [count(COUNT=count:integer [ANY])]";
const READ_ONLY_SEARCH = {
  keys: [keyAt(1, "RO access")],
  kind: READ,
  flags: ["slow"],
  complexity: "O(N+log(M))",
} as const;

export const GEO_SEARCH_COMMANDS = defineCommands("geo", [
  {
    ...READ_ONLY_SEARCH,
    name: "geosearch",
    syntax: `key ${AREA_SYNTAX} [WITHCOORD] [WITHDIST] [WITHHASH]`,
    since: "6.2.0",
    summary: "Find the members in a circle, box or polygon",
    run: searchCommand(SEARCH),
  },
  {
    name: "geosearchstore",
    syntax: `destination:key source:key#1 ${AREA_SYNTAX} [STOREDIST]`,
    keys: [keyAt(1, "OW update"), keyAt(2, "RO access")],
    kind: CHANGE_ALL,
    flags: ["denyoom", "slow"],
    since: "6.2.0",
    complexity: "O(N+log(M))",
    summary: "Store the members in a circle, box or polygon",
    run: searchCommand(SEARCH_STORE),
  },
  {
    name: "georadius",
    syntax: "key longitude:double latitude:double radius:double unit(M | KM | FT | MI) " +
      "[WITHCOORD] [WITHDIST] [WITHHASH] [count(COUNT=count:integer [ANY]@6.2.0)] [order(ASC | " +
      "DESC)] [STORE=key#1] [STOREDIST=key#2]",
    keys: [
      keyAt(1, "RO access"),
      keyAfter("STORE", 6, RADIUS_OPTIONS, "OW update"),
      keyAfter("STOREDIST", 6, RADIUS_OPTIONS, "OW update"),
    ],
    kind: CHANGE_ALL,
    flags: ["denyoom", "slow"],
    deprecated: ["6.2.0", "GEOSEARCH or GEOSEARCHSTORE"],
    complexity: "O(N+log(M))",
    summary: "Find or store the members within a radius of a point",
    prepare: prepareCommand(RADIUS),
    run: searchCommand(RADIUS),
  },
  {
    name: "georadiusbymember",
    syntax: "key member radius:double unit(M | KM | FT | MI) [WITHCOORD] [WITHDIST] " +
      "[WITHHASH] [count(COUNT=count:integer [ANY])] [order(ASC | DESC)] [STORE=key#1] " +
      "[STOREDIST=key#2]",
    keys: [
      keyAt(1, "RO access"),
      keyAfter("STORE", 5, RADIUS_OPTIONS, "OW update"),
      keyAfter("STOREDIST", 5, RADIUS_OPTIONS, "OW update"),
    ],
    kind: CHANGE_ALL,
    flags: ["denyoom", "slow"],
    deprecated: ["6.2.0", "GEOSEARCH or GEOSEARCHSTORE"],
    complexity: "O(N+log(M))",
    summary: "Find or store the members within a radius of a member",
    prepare: prepareCommand(RADIUS_BY_MEMBER),
    run: searchCommand(RADIUS_BY_MEMBER),
  },
  {
    ...READ_ONLY_SEARCH,
    name: "georadius_ro",
    syntax: "key longitude:double latitude:double radius:double unit(M | KM | FT | MI) " +
      "[WITHCOORD] [WITHDIST] [WITHHASH] [count(COUNT=count:integer [ANY]@6.2.0)] [order(ASC | " +
      "DESC)]",
    since: "3.2.10",
    deprecated: ["6.2.0", "GEOSEARCH"],
    summary: "Read-only form of GEORADIUS",
    run: searchCommand({ ...RADIUS, mayStore: false }),
  },
  {
    ...READ_ONLY_SEARCH,
    name: "georadiusbymember_ro",
    syntax: "key member radius:double unit(M | KM | FT | MI) [WITHCOORD] [WITHDIST] " +
      "[WITHHASH] [count(COUNT=count:integer [ANY])] [order(ASC | DESC)]",
    since: "3.2.10",
    deprecated: ["6.2.0", "GEOSEARCH"],
    summary: "Read-only form of GEORADIUSBYMEMBER",
    run: searchCommand({ ...RADIUS_BY_MEMBER, mayStore: false }),
  },
]);
