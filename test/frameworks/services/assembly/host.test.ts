/** The start of a term, with a store in memory and without a server or masters. */
import { EventEmitter, on } from "node:events";
import test from "ava";
import { servicesFramework } from "../../../../src/frameworks/services/assembly/host.ts";
import { MemoryStore } from "../../../../src/sdk/index.ts";
import { eventually } from "../../../support/time/eventually.ts";
import { webhookServer } from "../../../support/fakes/webhook-server.ts";
import { userOf } from "../api/in-process.ts";

/** `warnings` are those of the masters' status. */
function startTerm(t, store: MemoryStore, warnings: object[] = []) {
  const ending = new AbortController();
  const { signal } = ending;
  t.teardown(() => ending.abort());
  const calls = ["revive", "suppress", "reconcile", "update"].map((name) => [name, async () => {}]);
  const session = { leader: {}, events: on(new EventEmitter(), "event", { signal }), ...Object.fromEntries(calls) };
  const operator = { status: async () => ({ clusterId: "c1" }), call: async () => ({ answer: { value: { overview: { warnings } } } }) };
  const idle = { peerEndpoints: [], warningFor: () => {}, lead: () => {} };
  const framework = servicesFramework({}, {}, operator, idle, idle, { port: 0, domains: [] });
  return framework.start({ number: 1, generation: 0, session, store, signal }, { log: { warn: () => {} }, url: "http://localhost", spans: {} });
}

test("a takeover loads the services while it waits for the channels", async (t) => {
  const store = new MemoryStore();
  const list = store.list.bind(store);
  const prefixes: string[] = [];
  store.list = async (options) => {
    prefixes.push(options.prefix ?? "");
    if (options.prefix === "channel/") await eventually("the services are read", () => prefixes.some((each) => "service/".startsWith(each)));
    return list(options);
  };
  await startTerm(t, store);
  t.true(prefixes.includes("channel/"));
});

test("27.4: while etcd is nearly full, a channel's result is stored only if it adds no bytes", async (t) => {
  await using hook = await webhookServer();
  const store = new MemoryStore();
  const channel = { kind: "heartbeat", url: hook.url };
  const failure = { time: new Date(0).toISOString(), failures: 1, error: "no response" };
  await store.write([
    { key: "channel/new", value: JSON.stringify({ channel }) },
    { key: "channel/failing", value: JSON.stringify({ channel, lastDelivery: failure }) },
  ]);
  const warnings = [{ kind: "storeFull" }];
  const { handle } = await startTerm(t, store, warnings);
  const deliver = (name: string) =>
    handle({ method: "POST", path: `/mesarch/v1/channels/${name}/test`, query: new URLSearchParams(), headers: {}, user: userOf("admin") });
  const storedFailures = async (name: string) => JSON.parse(Buffer.from((await store.get(`channel/${name}`)).value)).lastDelivery?.failures;

  await deliver("new");
  await deliver("failing");
  await eventually("the shorter result is stored", async () => (await storedFailures("failing")) === 0);
  t.is(await storedFailures("new"), undefined);

  warnings.pop();
  await deliver("new");
  await eventually("the unchanged result is stored when there is room", async () => (await storedFailures("new")) === 0);
});
