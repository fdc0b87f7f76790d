import test from "ava";
import { viewCommands, viewRecords } from "../../../src/agent/names/view-records.ts";
import { abandonedAddresses } from "../../../src/agent/networks/names/rules.ts";
import { TableFeed } from "../../../src/agent/networks/names/table-feed.ts";
import { parseTables } from "../../../src/agent/networks/names/tables.ts";
import { nameRequestOf } from "../../../src/agent/runs/container-names.ts";
import { systemClock } from "../../../src/util/async/clock.ts";
import { CommandInfo, ContainerInfo } from "../../../src/wire/gen/mesos/v1/mesos.ts";

const parse = (table: unknown) => parseTables({ tables: [{ domain: "shop.test", revision: "1", table }] })[0]!.table;

test("invalid entries of a table are dropped, and the others are kept", (t) => {
  const names = [
    { name: "app", addresses: ["198.18.0.1", "198.18.0.1", "::1", "10.0.0.1\n", 7] },
    { name: "two words", addresses: ["10.0.0.1"] },
    { name: "empty", addresses: [] },
    null,
  ];
  const targets = [
    { address: "198.18.0.1", backends: ["10.0.0.1", "10.0.0.0/8"], draining: "10.0.0.2" },
    { address: "10.0.0.3", backends: ["10.0.0.1"], draining: [] },
  ];
  t.deepEqual(parse({ names, targets }), {
    names: [{ name: "app", addresses: ["198.18.0.1"] }],
    targets: [{ address: "198.18.0.1", backends: ["10.0.0.1"], draining: [] }],
  });
});

test("a response without tables is rejected, and a table's size is bounded", (t) => {
  for (const response of [null, {}, { tables: [{ domain: "shop.test", revision: "1" }] }]) t.throws(() => parseTables(response), { code: "invalid" });
  const names = Array.from({ length: 15_000 }, (_, index) => ({ name: `n${index}`, addresses: ["10.0.0.1"] }));
  t.is(parse({ names, targets: [] }).names.length, 10_000);
});

test("an address is abandoned only when none of its earlier backends remains", (t) => {
  const table = (backends: string[], draining: string[] = []) => ({ names: [], targets: [{ address: "198.18.0.1", backends, draining }] });
  const before = table(["10.0.0.1", "10.0.0.2"]);
  t.deepEqual(abandonedAddresses(before, table(["10.0.0.3"], ["10.0.0.2"])), []);
  t.deepEqual(abandonedAddresses(before, table(["10.0.0.3"])), ["198.18.0.1"]);
  t.deepEqual(abandonedAddresses(before, { names: [], targets: [] }), ["198.18.0.1"]);
  t.deepEqual(abandonedAddresses(table([]), before), []);
});

test("a name that is too long for its domain is still answered bare", (t) => {
  const name = Array(4).fill("a".repeat(62)).join(".");
  t.deepEqual([...viewRecords([{ name, addresses: ["10.0.0.1"] }], "shop.test").keys()], [`${name}.`]);
});

test("an unchanged name is left alone, and one whose replacement was interrupted is repaired", (t) => {
  const wanted = new Map([["app.", ["198.18.0.1"]]]);
  const data = "app.\t1\tIN\tA\t198.18.0.1\n";
  t.deepEqual(viewCommands("v", { zones: "app. transparent\n", data }, wanted), []);
  t.is(viewCommands("v", { zones: "app. deny\n", data }, wanted)[0]!.at(-1), "view_local_zone v app. transparent");
});

test("a container's own service names lead to its own address", (t) => {
  const container = ContainerInfo.fromPartial({ networkInfos: [{ name: "cluster" }] });
  const request = { command: CommandInfo.fromPartial({}), container, ownNames: ["db", "my_db", "", "two words"] };
  t.deepEqual(nameRequestOf("run", request, undefined)?.aliases, ["db", "my_db"]);
});

test("a framework behind a firewall is reported once after 15 s, however long each attempt takes, and so is its return", async (t) => {
  const stop = new AbortController();
  const reports: string[] = [];
  let now = 0;
  const clock = { ...systemClock, now: () => now, after: (ms, callback) => systemClock.after(ms < 1_000 ? 0 : ms, callback) };
  const call = async () => {
    now += 10_000;
    if (now < 60_000) throw new Error("it does not accept a connection");
    stop.abort();
    return { tables: [] };
  };
  const onUnreachable = () => reports.push(`unreachable at ${now}`);
  const onRecovered = () => reports.push(`recovered at ${now}`);
  const consumer = { revisions: () => new Map([["shop.test", "1"]]), receive: () => {}, applyAll: async () => true };
  await new TableFeed({ api: { call }, agentId: () => "a", clock, onUnreachable, onRecovered }, consumer).run(stop.signal).catch(() => {});
  t.deepEqual(reports, ["unreachable at 30000", "recovered at 60000"]);
});

test("invalid links of a table are dropped, because they enter Unbound's configuration", (t) => {
  const valid = { name: "db", address: "198.18.0.1" };
  const links = [valid, { ...valid, name: "two words" }, { ...valid, address: "10.0.0.1" }, null];
  const { scopes } = parse({ names: [], targets: [], scopes: { clients: [{ service: "/a", groups: [0, "1"], links }, 7], limits: "none" } });
  t.deepEqual(scopes, { clients: [{ service: "/a", groups: [0], links: [valid] }], limits: [] });
});
