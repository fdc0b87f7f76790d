import test from "ava";
import { FEED_PATH } from "../../../../../src/frameworks/routing/feed.ts";
import { feedPage } from "../../../../../src/frameworks/services/features/routes/machine/feed-pages.ts";
import { RoutingState } from "../../../../../src/frameworks/services/features/routes/machine/routing-state.ts";
import { adoptTraceKey } from "../../../../../src/frameworks/services/features/routes/machine/tracing.ts";
import { MAX_TRACED_LAUNCHES } from "../../../../../src/frameworks/services/features/traces/machine/vacancies.ts";
import { remove } from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { startApi } from "../../api/in-process.ts";
import { SimulatedCluster } from "../../driver.ts";

const ROUTED = { routes: [{ host: "shop.example" }], portDefinitions: [{ port: 0 }] };

/** Runs /web, and reports the silence of its first host as each leader would. */
class Scene {
  cluster;
  agent;
  #verdictAt;
  #informed;

  constructor(fields = {}, { agents = 3, exportsSpans = true, watchHosts = false } = {}) {
    this.cluster = new SimulatedCluster(agents, { exportsSpans }, { watchHosts });
    this.cluster.command((state) => adoptTraceKey(state, "key"));
    this.cluster.apply({ ...ROUTED, ...fields });
    this.cluster.run(20_000);
    this.agent = this.cluster.liveTasks()[0].agent;
    this.cluster.onStep = () => this.#verdictAt !== undefined && this.#informed !== this.cluster.connection && this.#report("silent");
  }

  fallSilent() {
    this.#verdictAt = this.cluster.now;
    this.#report("silent");
  }

  respond() {
    this.#verdictAt = undefined;
    this.#report("responding");
  }

  becomeUnreachable() {
    this.#verdictAt = undefined;
    this.cluster.setReachable(this.agent, false);
    this.cluster.run(0);
    this.#report("removed");
  }

  keys = (prefix) => [...this.cluster.store.keys()].filter((key) => key.startsWith(prefix));
  spans = (name) =>
    this.keys("span/")
      .map((key) => JSON.parse(Buffer.from(this.cluster.store.get(key))))
      .filter((span) => span.name === `mesarch.${name}`);
  page = (received?) => this.cluster.command((state) => feedPage(state, received, true));
  routed = () => this.page().entries.find(({ key }) => key === "/web").value;

  #report(state) {
    const { connection, now } = this.cluster;
    const seconds = (now - (this.#verdictAt ?? now)) / 1_000;
    this.#informed = connection;
    connection.inbox.push({ type: "hosts", hosts: [{ agentId: this.agent.id, state, seconds, unheardSeconds: seconds + 2 }], isComplete: true });
  }
}

test("the loss of a host is a span from its last answer until the verdict, and the parent of its replacement's launch", (t) => {
  const scene = new Scene();
  const { cluster, agent } = scene;
  const [calls, send] = [[], cluster.connection.send.bind(cluster.connection)];
  cluster.connection.send = (call) => calls.push(call) && send(call);
  const verdictAt = cluster.now;
  scene.fallSilent();
  cluster.run(20_000);
  scene.becomeUnreachable();
  cluster.run(30_000);
  const [loss, ...others] = scene.spans("host.loss");
  t.deepEqual(others, []);
  t.like(loss, { startTime: verdictAt - 2_000, endTime: verdictAt, error: "silent", attributes: { "mesarch.host.name": agent.hostname } });
  const [{ taskId, host }] = cluster.instances();
  const [replacement, ...more] = scene.spans("host.replacement");
  t.deepEqual(more, []);
  t.like(replacement, {
    parent: loss.identity,
    attributes: { "mesos.task.id": taskId, "mesarch.host.name": host, "mesarch.deployment.outcome": "ready" },
  });
  t.like(
    calls.find(({ type }) => type === "accept"),
    { trace: { traceparent: replacement.identity } },
  );
  t.deepEqual([...scene.keys("loss/"), ...scene.keys("vacancy/")], []);

  cluster.crash(cluster.tasks.get(taskId));
  cluster.run(20_000);
  t.is(scene.spans("host.replacement").length, 1);
});

test("one loss is one trace after a takeover at any write or call", (t) => {
  for (let effects = 0; effects < 16; effects++) {
    const scene = new Scene({ unreachableStrategy: { inactiveAfterSeconds: 0, expungeAfterSeconds: 600 } });
    const { cluster } = scene;
    cluster.crashAfter(effects);
    scene.fallSilent();
    cluster.run(30_000);
    scene.becomeUnreachable();
    cluster.run(30_000);
    cluster.takeOver();
    cluster.run(30_000);
    const ready = scene.spans("host.replacement").filter(({ attributes }) => attributes["mesarch.deployment.outcome"] === "ready");
    t.is(ready.length, 1, `after ${effects} effects`);
    t.deepEqual(
      scene.spans("host.loss").map(({ identity }) => identity),
      [ready[0].parent],
    );
  }
});

test("a host that returns and is lost again has two traces", (t) => {
  const scene = new Scene();
  for (let round = 0; round < 2; round++) {
    scene.fallSilent();
    scene.cluster.run(500);
    scene.respond();
    scene.cluster.run(500);
  }
  t.is(new Set(scene.spans("host.loss").map(({ identity }) => identity.split("-")[1])).size, 2);
  t.deepEqual([scene.keys("loss/"), scene.routed().lostHosts], [[], undefined]);
});

test("an agent that becomes unreachable without a silent host has its loss too", (t) => {
  const scene = new Scene({ instances: 6 }, { watchHosts: true });
  const { cluster, agent } = scene;
  const lost = cluster.liveTasks().filter((task) => task.agent === agent);
  const answeredAt = cluster.now - cluster.monotonic + cluster.scenario.state.agents.answeredAt.get(agent.id);
  const verdictAt = cluster.now;
  cluster.setReachable(agent, false);
  cluster.run(30_000);
  const [loss, ...others] = scene.spans("host.loss");
  t.deepEqual([loss.error, loss.startTime, loss.endTime, others], ["unreachable", answeredAt, verdictAt, []]);
  t.deepEqual(
    scene.spans("host.replacement").map(({ parent }) => parent),
    lost.map(() => loss.identity),
  );
});

for (const exportsSpans of [true, false]) {
  test(`the table names a lost host until the service is ready again, ${exportsSpans ? "with its span" : "and nothing is stored without an export"}`, (t) => {
    const scene = new Scene({}, { agents: 1, exportsSpans });
    const { cluster, agent } = scene;
    t.like(scene.routed().pools[0].backends, [{ host: agent.hostname, taskId: cluster.instances()[0].taskId }]);
    const { position } = scene.page();
    scene.fallSilent();
    cluster.run(2_000);
    const lostHosts = [{ host: agent.hostname, traceparent: scene.spans("host.loss")[0]?.identity }];
    t.deepEqual(scene.page(position).entries[0].value.lostHosts, lostHosts);
    t.deepEqual([scene.keys("loss/").length, scene.keys("vacancy/").length], exportsSpans ? [1, 1] : [0, 0]);

    scene.becomeUnreachable();
    cluster.run(60_000);
    if (exportsSpans) cluster.takeOver();
    cluster.run(5_000);
    t.deepEqual([scene.routed().pools[0].backends, scene.routed().lostHosts], [[], lostHosts]);
    cluster.addAgent();
    cluster.run(20_000);
    t.deepEqual([scene.routed().pools[0].backends.length, scene.routed().lostHosts], [1, undefined]);
    t.is(scene.spans("host.replacement")[0]?.parent, lostHosts[0].traceparent);
  });
}

test("a replacement that keeps crashing adds few launches to the trace, and the service's removal ends its vacancy", (t) => {
  const scene = new Scene({ backoffSeconds: 0 });
  const { cluster, agent } = scene;
  scene.becomeUnreachable();
  for (let count = 0; count < MAX_TRACED_LAUNCHES + 3; count++) {
    const replacement = () => cluster.liveTasks().find((task) => task.agent !== agent);
    while (replacement() === undefined) cluster.run(250);
    cluster.crash(replacement());
  }
  t.deepEqual([scene.spans("host.replacement").length, scene.keys("vacancy/").length], [MAX_TRACED_LAUNCHES, 1]);
  cluster.command((state) => remove(state, "/web", {}));
  cluster.run(60_000);
  t.deepEqual(scene.keys("vacancy/"), []);
});

test("a replacement during a deployment stays in that trace, and links to the loss", (t) => {
  const scene = new Scene({}, { agents: 1 });
  const { cluster } = scene;
  const identity = `00-${"1".repeat(32)}-${"c".repeat(16)}-01`;
  scene.becomeUnreachable();
  cluster.apply({ ...ROUTED, cmd: "serve more" }, { trace: { traceparent: identity, span: { name: "mesarch.call PUT", identity, attributes: {} } } });
  cluster.addAgent();
  cluster.run(30_000);
  t.like(scene.spans("deployment.instance"), [{ parent: scene.spans("deployment")[0].identity, links: [scene.spans("host.loss")[0].identity] }]);
});

test("only an ingress that traces requests gets the key of the marks, which outlasts a takeover", async (t) => {
  const { call } = await startApi(t);
  const poll = (status) =>
    call(`GET ${FEED_PATH}?request=${JSON.stringify({ ...status, knowsPassthrough: true })}`, undefined, "mesarch-ingress", {
      "sec-mesarch-client": "ingress",
    });
  const { traceKey } = await poll({ id: "a", host: "192.0.2.1", tracesRequests: true });
  t.is(Buffer.from(traceKey, "base64").length, 32);
  t.like(await poll({ id: "b", host: "192.0.2.2", tracesRequests: true }), { traceKey });
  t.like(await poll({ id: "c", host: "192.0.2.3" }), { traceKey: undefined });

  const { cluster } = new Scene();
  cluster.takeOver();
  t.is(
    cluster.command((state) => state.of(RoutingState).traceKey),
    "key",
  );
});
