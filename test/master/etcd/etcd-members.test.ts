/** Endpoints that are not all members of the store, or not yet. */
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import test from "ava";
import { EtcdCluster } from "../../../src/cli/dev/etcd-cluster.ts";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { connectStore } from "../../../src/master/etcd/store.ts";
import { follow, loadAll, Master, never, rows, type StoreWorld } from "../../contracts/store-world.ts";
import { EtcdAdmin } from "../../../src/master/etcd/admin.ts";
import { eventually } from "../../support/time/eventually.ts";
import { EtcdGateway } from "../../support/clusters/etcd-gateway.ts";
import { TcpProxy } from "../../support/fakes/tcp-proxy.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";

const portOf = (endpoint: string): number => Number(new URL(endpoint).port);

test("a member that is a cluster of its own is asked nothing, from the start or later, and is named once", async (t) => {
  await using stack = new AsyncDisposableStack();
  const etcd = stack.use(await EtcdCluster.start({ members: 2 }));
  const stray = stack.use(await EtcdCluster.start({ members: 1 }));
  const others = [stack.use(await TcpProxy.start(portOf(stray.endpoints[0]!))), stack.use(await TcpProxy.start(portOf(etcd.endpoints[0]!)))];
  const doubts: string[] = [];
  const named = Promise.withResolvers<void>();
  const onDoubt = (doubt: string): void => {
    doubts.push(doubt);
    if (doubts.length === 2) named.resolve();
  };
  const endpoints = [...others.map(({ port }) => `http://127.0.0.1:${port}`), etcd.endpoints[0]!, etcd.endpoints[1]!, etcd.endpoints[1]!];
  const world = { connect: () => stack.use(connectStore({ endpoints, onDoubt, readPatienceMs: WAIT_TIMEOUT_MS })) };
  const master = await Master.join(world as unknown as StoreWorld, "a");
  const watch = follow(master.store, master.head + 1);
  await master.commit(...rows(2, "before"));
  t.deepEqual(doubts.map((doubt) => /^etcd member (\S+) is not used: it belongs to etcd cluster/.exec(doubt)?.[1]), [endpoints[0]]);
  t.like(master.store.members()[0], { healthy: false, downMs: undefined });

  others[1]!.leadTo(portOf(stray.endpoints[0]!));
  for (let n = 0; n < 20; n += 1) await master.commit(...rows(2, `after ${n}`));
  await named.promise;
  t.true(await master.store.keepAlive(never()));
  await watch.until(master.head);
  t.is((await loadAll(master.store)).headModRevision, master.head);
  t.is(await new EtcdGateway(stray).get("mesarch/meta"), undefined, "nothing was written there");
  t.is(doubts.length, 2);
  await watch.stop();
});

test("2.7 a lease lasts as long as etcd says, which is more where its elections take long", async (t) => {
  await using etcd = await EtcdCluster.start({ members: 1, electionMs: 5_000 });
  await using store = connectStore({ endpoints: etcd.endpoints });
  t.is(await store.grantLease(5, never()), 8);
  t.is(await store.grantLease(20, never()), 20);
});

test("one member of three is the store if no other answers for a while, and not at once", async (t) => {
  await using etcd = await EtcdCluster.start({ members: 1 });
  const [first, second] = await freePorts(2);
  await using store = connectStore({ endpoints: [`http://127.0.0.1:${first}`, `http://127.0.0.1:${second}`, ...etcd.endpoints], readPatienceMs: 500 });
  await t.throwsAsync(store.candidates(never()), { name: "StoreUnavailable", message: /too few have answered yet/ });
  t.is(await store.grantLease(5, never()), 5);
  // On a busy host, a read can outlast the short timeout of this store.
  t.deepEqual(await eventually("the candidates", () => store.candidates(never())), []);
  const members = await eventually("a healthy member", () => store.members()[2]!.healthy && store.members());
  t.deepEqual(members.map(({ downMs }) => downMs && downMs > 4_000), [true, true, undefined]);

  // It may be a stray one: a registry is used there, but not created.
  const [meta, head] = [Buffer.from("meta"), Buffer.from("head")];
  const isRefused = (error: Error): boolean => error.name === "StoreUnavailable" && /contains no registry, and none is created/.test(error.message);
  await eventually("the refusal", () => store.bootstrap(meta, head, never()).then(() => false, isRefused));
  await using certain = connectStore({ endpoints: etcd.endpoints });
  const { revision } = await certain.bootstrap(meta, head, never());
  const found = await eventually("the registry", () => store.bootstrap(Buffer.from("other"), head, never()));
  t.deepEqual([Buffer.from(found.meta), found.revision], [meta, revision]);
});

test("a client that follows the membership outlives the only member that it was configured with", async (t) => {
  await using stack = new AsyncDisposableStack();
  const etcd = stack.use(await EtcdCluster.start({ members: 3 }));
  const [first, ...others] = etcd.endpoints;
  let members: readonly string[] = [];
  const world = { connect: () => stack.use(connectStore({ endpoints: [first!], readPatienceMs: WAIT_TIMEOUT_MS, onMembers: (endpoints) => void (members = endpoints) })) };
  const master = await Master.join(world as unknown as StoreWorld, "a");
  await eventually("three members", () => members.length === 3);

  using admin = new EtcdAdmin(others[0]!, undefined);
  await eventually("the removal", async () => {
    const removed = (await admin.members()).find(({ clientUrl }) => clientUrl === first);
    return removed === undefined || admin.remove(removed.id);
  });
  await eventually("two members", () => members.length === 2);
  t.deepEqual(members, others.toSorted());
  t.truthy(await eventually("a read", () => loadAll(master.store)));
});

test("3.4 members that do not lead etcd are polled less often than the leader", async (t) => {
  await using etcd = await EtcdCluster.start({ members: 3 });
  const pulses: string[] = [];
  const onStream = ({ headers }) => void (headers[":path"].endsWith("/Status") && pulses.push(`http://${headers[":authority"]}`));
  subscribe("http2.client.stream.created", onStream);
  t.teardown(() => unsubscribe("http2.client.stream.created", onStream));
  await using store = connectStore({ endpoints: etcd.endpoints, pulseMs: 100 });
  const roles = await eventually("20 polls, of which the leader gets most", () => {
    const latest = pulses.filter((endpoint) => etcd.endpoints.includes(endpoint)).slice(-20);
    const members = store.members().map((member) => ({ ...member, polls: latest.filter((endpoint) => endpoint === member.endpoint).length }));
    const isSettled = members.every(({ healthy, isLeader, polls }) => healthy && (isLeader ? polls >= 12 : polls >= 2));
    return latest.length === 20 && isSettled && members.map(({ isLeader }) => isLeader);
  });
  t.deepEqual(roles.toSorted(), [false, false, true]);
});

test("3.4 the leader of an idle etcd is polled as seldom as its other members", async (t) => {
  await using etcd = await EtcdCluster.start({ members: 3 });
  await using store = connectStore({ endpoints: etcd.endpoints, pulseMs: 100 });
  await using writer = connectStore({ endpoints: etcd.endpoints, pulseMs: 3_600_000 });
  const leader = () => store.members().find(({ isLeader }) => isLeader)?.endpoint;
  const pulses: string[] = [];
  const onStream = ({ headers }) => {
    if (!headers[":path"].endsWith("/Status")) return;
    pulses.push(`http://${headers[":authority"]}`);
    // This adds an entry to the log between two polls, as idle barriers do.
    if (pulses.at(-1) === leader()) writer.barrier({ candidateKey: "cand/none", createRevision: 1 }, new AbortController().signal).catch(() => {});
  };
  subscribe("http2.client.stream.created", onStream);
  t.teardown(() => unsubscribe("http2.client.stream.created", onStream));
  // A member that responds late is polled more often for a while, so only a settled window counts.
  const roles = await eventually("12 polls, of which each member gets 3 to 5", () => {
    const latest = pulses.filter((endpoint) => etcd.endpoints.includes(endpoint)).slice(-12);
    const members = store.members().map((member) => ({ ...member, polls: latest.filter((endpoint) => endpoint === member.endpoint).length }));
    const isSettled = members.every(({ healthy, polls }) => healthy && polls >= 3 && polls <= 5);
    return latest.length === 12 && leader() !== undefined && isSettled && members.map(({ isLeader }) => isLeader);
  });
  t.deepEqual(roles.toSorted(), [false, false, true]);
});
