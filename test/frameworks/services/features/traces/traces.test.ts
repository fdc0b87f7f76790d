import test from "ava";
import { exportSpans } from "../../../../../src/frameworks/services/features/traces/exporter.ts";
import { MAX_STORED_PER_OWNER, Spans } from "../../../../../src/frameworks/services/features/traces/machine/spans.ts";
import { eventually } from "../../../../support/time/eventually.ts";
import { clientOf, idle, startApi } from "../../api/in-process.ts";
import { SimulatedCluster } from "../../driver.ts";

const CHECKED = { healthChecks: [{ protocol: "COMMAND", command: { value: "true" } }] };

/** The context of a request in the trace with this number. */
function request(number: number) {
  const identity = `00-${String(number).padStart(32, "0")}-${String(number).padStart(16, "c")}-01`;
  return { traceparent: identity, span: { name: "mesarch.call PUT", identity, startTime: 0, attributes: {} } };
}

const storedSpans = ({ store }) => [...store].flatMap(([key, value]) => (key.startsWith("span/") ? [JSON.parse(Buffer.from(value))] : []));
const labelOf = ({ name, attributes, error }) => [name.split(".").at(-1), attributes["mesarch.deployment.outcome"], error].join(" ").trim();

function treeOf(spans, parent, indent = "") {
  const children = spans.filter((span) => span.parent === parent);
  return children.flatMap((span) => [indent + labelOf(span), ...treeOf(spans, span.identity, `${indent}  `)]);
}

/** Records the calls of the current term. */
function callsOf({ connection }) {
  const calls = [];
  const send = connection.send.bind(connection);
  connection.send = (call) => calls.push(call) && send(call);
  return calls;
}

test("a group's deployment has a span for its release step and for each instance, and a later replacement has none", (t) => {
  const cluster = new SimulatedCluster();
  const small = { cpus: 0.1, mem: 32 };
  const apps = [
    { ...small, id: "migrate", cmd: "exit 0", releaseStep: true },
    { ...small, id: "web", cmd: "serve", instances: 2, dependencies: ["migrate"] },
  ];
  cluster.apply({ id: "shop", apps }, { trace: request(1) });
  cluster.run(20_000);
  cluster.crash(cluster.liveTasks()[0]);
  cluster.run(20_000);
  t.deepEqual(treeOf(storedSpans(cluster)), ["call PUT", "  deployment succeeded", "    step finished", "    instance ready", "    instance ready"]);
});

test("the trace is complete after a takeover at any write or call", (t) => {
  for (let effects = 0; effects < 25; effects++) {
    const cluster = new SimulatedCluster();
    cluster.apply({ instances: 2, ...CHECKED }, { trace: request(1) });
    cluster.crashAfter(effects);
    cluster.run(20_000);
    const spans = storedSpans(cluster);
    const ready = spans.filter((span) => labelOf(span) === "instance ready").map(({ subject }) => subject);
    const running = cluster.instances().map(({ taskId }) => taskId);
    t.deepEqual([ready.length, ready.sort()], [2, running.sort()], `after ${effects} effects`);
    t.is(treeOf(spans).length, spans.length);
    t.true(spans.every(({ endTime }) => endTime !== undefined));
  }
});

test("tasks that share an offer stay in their own traces", (t) => {
  const cluster = new SimulatedCluster(1);
  const calls = callsOf(cluster);
  cluster.apply({ id: "a" }, { trace: request(1) });
  cluster.apply({ id: "b" }, { trace: request(2) });
  cluster.apply({ id: "c" });
  cluster.run(5_000);
  const parentOf = (id) => cluster.scenario.tables.taskById("services", cluster.instances(id)[0].taskId).traceparent;
  const spanOf = (id) => storedSpans(cluster).find(({ serviceId }) => serviceId === id).identity;
  t.deepEqual(
    calls.filter(({ type }) => type === "accept").map(({ trace }) => trace),
    [undefined],
  );
  t.deepEqual(["/a", "/b", "/c"].map(parentOf), [spanOf("/a"), spanOf("/b"), ""]);
});

test("13.11 the master ignores a malformed traceparent in a label", (t) => {
  const cluster = new SimulatedCluster(1);
  cluster.apply({ id: "a" }, { trace: { traceparent: `${request(1).traceparent}\n` } });
  cluster.apply({ id: "b" });
  cluster.run(5_000);
  const { info, traceparent } = cluster.scenario.tables.taskById("services", cluster.instances("/a")[0].taskId);
  t.deepEqual([info.labels.labels.at(-1).key, traceparent], ["mesarch.traceparent", ""]);
});

test("a failed rollout ends its span with an error, and its automatic rollback is a child", (t) => {
  const cluster = new SimulatedCluster();
  cluster.apply(CHECKED);
  cluster.run(20_000);
  cluster.apply({ ...CHECKED, cmd: "sick", autoRollback: true, progressDeadlineSeconds: 10 }, { trace: request(1) });
  cluster.run(60_000);
  t.deepEqual(treeOf(storedSpans(cluster)), ["call PUT", "  deployment failed deadline", "    instance failed deadline", "    deployment succeeded"]);
});

test("the trace of a crash loop ends at the rollout's deadline", (t) => {
  const cluster = new SimulatedCluster();
  cluster.apply({ cmd: "crash", progressDeadlineSeconds: 10 }, { trace: request(1) });
  cluster.run(15_000);
  const tree = treeOf(storedSpans(cluster));
  t.deepEqual(tree.slice(0, 3), ["call PUT", "  deployment failed deadline", "    instance failed TASK_FAILED"]);
  cluster.run(60_000);
  t.deepEqual(treeOf(storedSpans(cluster)), tree);
});

test("a framework that exports nothing stores no span, and passes its caller's context to launches and kills", (t) => {
  const cluster = new SimulatedCluster();
  cluster.apply({});
  cluster.run(20_000);
  const calls = callsOf(cluster);
  const trace = { traceparent: request(1).traceparent, tracestate: "ci=7" };
  cluster.apply({ cmd: "serve more" }, { trace });
  cluster.run(60_000);
  t.like(
    calls.filter((call) => "trace" in call),
    [
      { type: "accept", trace },
      { type: "kill", trace },
    ],
  );
  t.deepEqual(storedSpans(cluster), []);
});

test("an owner's stored spans are bounded, and the rest is still exported", (t) => {
  const cluster = new SimulatedCluster();
  const deployments = MAX_STORED_PER_OWNER / 2 + 5;
  for (let i = 1; i <= deployments; i++) cluster.apply({ cmd: `serve ${i}`, instances: 0 }, { trace: request(i) });
  t.is(storedSpans(cluster).length, MAX_STORED_PER_OWNER);
  t.is(
    cluster.command((state) => state.of(Spans).ended.length),
    deployments,
  );
  cluster.apply({ id: "other", instances: 0 }, { owner: { principal: "other" }, trace: request(1_000) });
  t.is(storedSpans(cluster).length, MAX_STORED_PER_OWNER + 2);
});

test("a span stays in the store until the collector has it", async (t) => {
  const { context } = await startApi(t);
  const { machine } = context.services;
  const [recorded, asked, receipt] = [[], Promise.withResolvers(), Promise.withResolvers()];
  const received = () => {
    asked.resolve();
    return receipt.promise;
  };
  void exportSpans(machine, { record: (span) => recorded.push(labelOf(span)), received }, context.signal);
  await clientOf({ ...context, trace: request(1) })("POST /v2/apps", idle("web"));
  await asked.promise;
  const stored = () => machine.read((state) => state.of(Spans).storedKeys.size);
  t.is(stored(), 2);
  receipt.resolve();
  await eventually("the records are deleted", () => stored() === 0);
  t.deepEqual(recorded, ["deployment succeeded"]);
});
