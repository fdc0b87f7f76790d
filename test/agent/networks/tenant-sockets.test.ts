/** Tests which identities get a helper. The rules never grant a uid, so no process starts and each attempt keeps its helper busy. */
import test from "ava";
import { TenantSockets } from "../../../src/agent/networks/isolation/tenant-sockets.ts";
import { systemClock } from "../../../src/util/async/clock.ts";
import { Arrivals } from "../../support/arrivals.ts";

function openSockets(t) {
  const started = new Arrivals<string>();
  const holdUser = (_, { groups }) => (started.push(groups[0]), new Promise<Disposable>(() => {}));
  const sockets = new TenantSockets({ isActive: true, isIsolated: () => false, holdUser }, systemClock);
  t.teardown(() => sockets[Symbol.dispose]());
  const connect = (group: string, owner = "alice") => {
    const [aborted, reasons] = [new AbortController(), [] as string[]];
    const attempt = sockets.connectAs({ owner, groups: [group] }, (reason) => reasons.push(reason))!("127.0.0.1", 1, aborted.signal).catch(() => {});
    return { reasons, end: () => (aborted.abort(), attempt) };
  };
  return { started, connect };
}

const subgroups = (group: string): string[] => Array.from({ length: 10 }, (_, at) => `${group}/g${at}`);

test("25.7 a group leaves helpers for its owner's other groups, and a connection that waits reports why", async (t) => {
  const { connect, started } = openSockets(t);
  const shop = subgroups("/shop").map((group) => connect(group));
  const reason = "waits, because this agent is already connecting for 7 other projects of 'alice'";
  t.deepEqual(
    shop.map(({ reasons }) => reasons),
    [[], [], [], [], [], [], [], [reason], [reason], [reason]],
  );
  const others = [connect("/blog"), connect("/shop/g0"), connect("/shop/g9", "bob")];
  for (const { reasons } of others) t.deepEqual(reasons, []);
  await others[0]!.end();
  await shop[1]!.end();
  await started.next((group) => group === "/shop/g7");
  t.false(started.all.includes("/shop/g8"));
  t.deepEqual(shop[8]!.reasons, [reason]);
});

test("25.7 each level of groups leaves a helper, and an owner has eight", (t) => {
  const { connect } = openSockets(t);
  t.is(subgroups("/a/b/c").filter((group) => connect(group).reasons.length === 0).length, 5);
  for (const group of ["/a/b/other", "/a/other", "/other"]) t.deepEqual(connect(group).reasons, [], group);
  t.is(connect("/ninth").reasons.length, 1);
});

test("25.7 a group cannot exceed its share with helpers that it has left idle", async (t) => {
  const { connect } = openSockets(t);
  const groups = subgroups("/shop").slice(0, 8);
  for (const group of groups) await connect(group).end();
  t.is(groups.filter((group) => connect(group).reasons.length === 0).length, 7);
  t.deepEqual(connect("/blog").reasons, []);
});
