import test from "ava";
import { createServer } from "node:net";
import { listening, Listeners } from "../../../../src/agent/containers/statistics/listeners.ts";

const TABLE = `  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 0100007F:1F90 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 4711 1 ffff 100 0 0 10 0
   1: 0100007F:1F90 0100007F:A1B2 01 00000000:00000000 00:00000000 00000000     0        0 4712 1 ffff 20 4 30 10 -1
`;

test("only listening sockets are parsed from the table", (t) => {
  t.deepEqual(listening(TABLE), [["4711", 8080, true]]);
  t.deepEqual(listening(""), []);
});

test("a run's ports are reported for as long as its processes listen on them", async (t) => {
  const server = createServer();
  const open = (): Promise<void> => new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  const listeners = new Listeners();
  const scan = async (): Promise<unknown> => [...(await listeners.of(["mine", "other"], (runId) => (runId === "mine" ? [process.pid] : [])))];
  const before = (await listeners.of(["mine"], () => [process.pid])).get("mine") ?? [];
  await open();
  const { port } = server.address() as { port: number };
  const all = [...before, port].sort((a, b) => a - b);
  t.deepEqual(await scan(), [["mine", all]]);
  t.deepEqual(await scan(), [["mine", all]]);
  await new Promise((resolve) => server.close(resolve));
  t.deepEqual(await scan(), before.length === 0 ? [] : [["mine", before]]);
});

test.serial("a relayed port is left out only on loopback", async (t) => {
  for (const [address, isReported] of [
    ["127.0.0.1", false],
    ["0.0.0.0", true],
  ]) {
    await using server = createServer();
    await new Promise((resolve) => server.listen(0, address, resolve));
    const found = await new Listeners().of(
      ["mine"],
      () => [process.pid],
      () => true,
    );
    t.is(found.get("mine")?.includes(server.address().port) ?? false, isReported, address);
  }
});
