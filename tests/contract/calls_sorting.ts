// SORT and SORT_RO calls whose replies must match Redis's.
import type { Call } from "./redis_calls.ts";

const LONG = "x".repeat(2_000);
const SETUP = [
  "RPUSH l 3 1 -2 10 1 2.5",
  "RPUSH words b a \\xff aa A 10 9",
  "SADD s 5 3 4 -1",
  "SADD names u v w",
  "ZADD z 3 c 1 a 2 b 2 ba",
  "MSET w_1 5 w_2.5 1 w_3 9 w_10 9 w_-2 -inf",
  "MSET o_1 one o_3 three o_10 ten",
  "HSET h_1 rank 7 name one",
  "HSET h_3 rank 1 name three",
  "HSET h_10 rank 4",
  "MSET w_a 3 w_b 2 w_c 1 t_a zz t_ba mm t_c aa",
];
const ORDERS = ["", " DESC", " ALPHA", " ALPHA DESC", " ASC", " DESC ASC"];
const LIMITS = ["0 2", "1 2", "2 100", "-1 2", "0 0", "0 -1", "9 1", "6 1", "2 -5", "1 9999999999"];
const BYS = ["nosort", "w_*", "h_*->rank", "h_*->nothing", "h_*->", "none_*", "#", "*", '""'];
const GETS = [
  "GET #",
  "GET o_*",
  "GET o_* GET #",
  "GET h_*->name",
  "GET h_*->",
  "GET none",
  "GET *",
  "GET l*",
  "GET h_*",
  'GET ""',
  "GET #x",
];
const WRONG = [
  "SORT",
  "SORT l WHAT",
  "SORT l BY",
  "SORT l GET",
  "SORT l LIMIT",
  "SORT l LIMIT 1",
  "SORT l LIMIT x 1",
  "SORT l LIMIT 1 x",
  "SORT l LIMIT 1.5 1",
  "SORT l LIMIT 9223372036854775808 1",
  "SORT l STORE",
  "SORT words",
  "SORT words DESC LIMIT 0 1",
  "SORT l BY t_*",
  "SORT z BY t_*",
  "SORT w_1",
  "SORT h_1",
  "SORT w_1 WHAT",
  "SORT w_1 STORE d",
  "SORT_RO",
  "SORT_RO l STORE d",
  "SORT_RO words",
  "SORT_RO w_1",
];
const NUMBERS = ["", "0x10", "1e3", "\\x201", "1\\x20", "+5", "-0", "inf", "-inf", "nan", "1e400"];

export const SORTING_CALL_GROUPS: Readonly<Record<string, readonly Call[]>> = {
  "SORT of lists": [
    ...SETUP,
    ...ORDERS.flatMap((order) => [`SORT l${order}`, `SORT_RO l${order}`]),
    ...ORDERS.filter((order) => order.includes("ALPHA")).map((order) => `SORT words${order}`),
    ...LIMITS.flatMap((limit) => [
      `SORT l LIMIT ${limit}`,
      `SORT l DESC LIMIT ${limit}`,
      `SORT l BY nosort LIMIT ${limit}`,
      `SORT l BY nosort DESC LIMIT ${limit}`,
      `SORT z BY nosort LIMIT ${limit}`,
      `SORT z BY nosort DESC LIMIT ${limit}`,
      `SORT s LIMIT ${limit}`,
    ]),
    ...WRONG,
  ],
  "SORT by other keys": [
    ...SETUP,
    ...BYS.flatMap((by) => [`SORT l BY ${by}`, `SORT l BY ${by} DESC`, `SORT_RO z BY ${by}`]),
    ...GETS.flatMap((get) => [
      `SORT l ${get}`,
      `SORT l BY w_* ${get}`,
      `SORT_RO l BY h_*->rank DESC LIMIT 1 3 ${get}`,
    ]),
    "SORT z BY t_* ALPHA",
    "SORT z BY t_* ALPHA DESC",
    "SORT z BY w_* GET #",
    "SORT l BY nosort BY w_*",
    "SORT l BY w_* BY nosort",
    "SORT absent",
    "SORT absent BY w_* GET o_*",
    "SORT_RO absent",
  ],
  "SORT to a list": [
    ...SETUP,
    ...["", " DESC", " ALPHA", " BY w_*", " BY w_* GET o_* GET #", " LIMIT 1 2", " LIMIT 9 9"]
      .flatMap((options) => [`SORT l${options} STORE d`, "LRANGE d 0 -1", "TYPE d"]),
    "SORT names BY nosort STORE d",
    "LRANGE d 0 -1",
    "SET d text",
    "SORT l STORE d",
    "LRANGE d 0 -1",
    "EXPIRE d 100",
    "SORT l STORE d",
    "TTL d",
    "SORT l STORE other STORE d",
    "EXISTS other d",
    "SORT absent STORE d",
    "EXISTS d",
    "SORT l STORE l",
    "LRANGE l 0 -1",
    "SORT s DESC STORE s",
    "TYPE s",
    "LRANGE s 0 -1",
    `RPUSH long ${LONG} b${LONG} a${LONG}`,
    "SORT long ALPHA",
    "SORT long ALPHA DESC STORE d",
    "LRANGE d 0 -1",
  ],
  "SORT of numbers": NUMBERS.flatMap((number) => {
    const element = number === "" ? '""' : number;
    return ["DEL n", `RPUSH n 3 ${element} 1`, "SORT n", "SORT n DESC"];
  }),
  "COMMAND of SORT": [
    "COMMAND GETKEYS SORT a",
    "COMMAND GETKEYS SORT a BY b_* GET c_* STORE d",
    "COMMAND GETKEYS SORT a STORE b STORE c",
    "COMMAND GETKEYSANDFLAGS SORT a STORE b",
    "COMMAND GETKEYS SORT_RO a BY b_*",
  ],
};
