// Polls a RESP server's number of keys over one connection.
import { Connection } from "../../../src/cli/client/connection.ts";
import { openTcp } from "../../../src/cli/client/socket.ts";

export interface KeyCount {
  ask(): Promise<number>;
  close(): void;
}

export async function openKeyCount(port: number): Promise<KeyCount> {
  const open = () => openTcp({ hostname: "127.0.0.1", port });
  const connection = new Connection({ name: `port ${port}`, login: null, open });
  await connection.open();
  return {
    ask: async () => await connection.ask(["DBSIZE"]) as number,
    close: () => connection.close(),
  };
}
