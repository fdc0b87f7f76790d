/** What an operator sees of launches and failovers in a collector of traces. */
import { randomBytes } from "node:crypto";
import test from "ava";
import { epochText } from "../../src/util/base/epoch.ts";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { declarations, frameworkMetrics, ingressMetrics } from "../../src/telemetry/metrics/instruments.ts";
import { failoverPhases, handoverPhases } from "../../src/telemetry/traces/spans.ts";
import { formatTraceparent, parseTraceparent } from "../../src/telemetry/traces/traceparent.ts";
import { sampleReport } from "../support/fakes/drill-report.ts";
import { eventually } from "../support/time/eventually.ts";
import { Collector, type ReceivedSpan } from "../telemetry/collector.ts";
import { gaps } from "../telemetry/gaps.ts";
import { sharedCluster } from "./shared-cluster.ts";
import { jobs, newIds, services } from "./traffic.ts";

/** Of the framework: it is sent by nobody here. */
const FRAMEWORKS_SPAN = "b7ad6b7169203331";

const collector = await Collector.start();
const httpPorts = await freePorts(2);
// Spans are sent as by default.
const env: Record<string, string> = { OTEL_EXPORTER_OTLP_ENDPOINT: collector.url("http/protobuf"), OTEL_METRIC_EXPORT_INTERVAL: "3000" };
const shared = sharedCluster({ masters: 2, agents: 1, etcd: { members: 1 }, env, httpPorts });
test.after.always("the collector's end", () => collector[Symbol.asyncDispose]());

function newTrace(): { readonly traceId: string; readonly traceparent: string } {
  const traceId = randomBytes(16).toString("hex");
  return { traceId, traceparent: formatTraceparent({ traceId, spanId: FRAMEWORKS_SPAN, sampled: true }) };
}

/** What Prometheus scrapes at this port, by name and labels. */
async function scrape(port: number): Promise<ReadonlyMap<string, number>> {
  const page = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
  return new Map(page.split("\n").filter((line) => line !== "" && !line.startsWith("#")).map((line) => [line.slice(0, line.lastIndexOf(" ")), Number(line.slice(line.lastIndexOf(" ")))]));
}

/** Resolves with the span once it has arrived. */
async function arrived(name: string, matches: (span: ReceivedSpan) => boolean = () => true): Promise<ReceivedSpan> {
  return eventually(`span ${name}`, () => collector.spans.find((span) => span.name === name && matches(span)));
}

// The first one: it counts from the start of the cluster.
test.serial("metrics tell what the cluster is and does, and go on under the next leader; a handover is a trace", async (t) => {
  const cluster = shared();
  // No other test waits for metrics: masters that start from now on send them as by default.
  delete env["OTEL_METRIC_EXPORT_INTERVAL"];
  await using scheduler = await cluster.scheduler();
  const ids = await services(cluster, scheduler, 3);
  const drill = sampleReport();
  await cluster.operator.call({ $case: "storeDrillReport", value: { json: JSON.stringify(drill) } });
  const leader = await cluster.leader();
  const standby = cluster.masters.find((each) => each !== leader)!;
  const [agent] = cluster.agents;
  type Expected = readonly (readonly [process: string, metric: keyof typeof declarations, value: number | undefined, attributes?: Record<string, string>])[];
  const shown = (expected: Expected): boolean =>
    expected.every(([process, metric, value, attributes]) => collector.latest(process, declarations[metric].name, attributes) === value);
  const settled = (what: string, expected: Expected) => eventually(what, () => shown(expected));
  const ofCluster = (name: string): Expected => [
    [name, "leaderStatus", 1],
    [name, "mailboxDepth", 0],
    [name, "agents", 1, { state: "confirmed" }],
    [name, "agents", 0, { state: "unreachable" }],
    [name, "tasks", ids.length, { state: "TASK_RUNNING" }],
    [name, "frameworks", 1, { state: "connected" }],
    [name, "drillTime", Date.parse(drill.started_at) / 1_000, { verdict: "held" }],
  ];
  const { epoch } = cluster.operator.leader!;
  await settled("the metrics of a running cluster", [
    ...ofCluster(leader.name),
    [leader.name, "epoch", epoch.revision],
    [leader.name, "launches", ids.length],
    [leader.name, "failovers", 1, { cause: "bootstrap" }],
    [standby.name, "leaderStatus", 0],
    [standby.name, "epoch", epoch.revision],
    [standby.name, "standbyLag", 0],
    [standby.name, "tasks", 0, { state: "TASK_RUNNING" }],
    [agent!.name, "epoch", epoch.revision],
    [agent!.name, "taskUpdates", ids.length, { state: "TASK_RUNNING" }],
    [agent!.name, "taskStartDuration", ids.length],
  ]);
  t.is(typeof collector.latest(leader.name, declarations.offersOutstanding.name), "number");
  t.true(collector.latest(leader.name, declarations.commitDuration.name, { outcome: "committed" })! > 0);
  t.true(collector.latest(leader.name, declarations.batchRows.name)! > 0);

  const pages = await Promise.all([leader, standby].map((master) => scrape(httpPorts[cluster.masters.indexOf(master)]!)));
  const [ofLeader, ofStandby] = pages;
  t.deepEqual(pages.map((page) => page.get("mesarch_leader_status")), [1, 0]);
  t.is(ofLeader!.get('mesarch_tasks{state="TASK_RUNNING"}'), ids.length);
  t.is(ofLeader!.get('mesarch_tasks{state="TASK_FAILED"}'), 0);
  t.is(ofLeader!.get("mesarch_launches_total"), ids.length);
  t.is(ofStandby!.get('mesarch_tasks{state="TASK_RUNNING"}'), undefined);
  t.true([...ofLeader!.keys()].some((name) => name.startsWith("target_info{") && name.includes(`service_instance_id="${leader.name}"`)));

  leader.kill("SIGTERM");
  const next = await cluster.operator.nextLeader(epoch);
  await leader.exited;
  await settled("the metrics of the next leader", [
    ...ofCluster(next.name),
    [next.name, "epoch", next.epoch.revision],
    [next.name, "failovers", 1, { cause: "handover" }],
    [next.name, "failoverDuration", 1, { phase: "elected" }],
    [agent!.name, "epoch", next.epoch.revision],
  ]);
  const handover = await arrived("mesarch.handover");
  t.like(handover.attributes, { "mesarch.handover.order": "stop", "mesarch.epoch": epochText(epoch), "mesarch.master.id": leader.name });
  for (const phase of handoverPhases) t.is((await arrived(`mesarch.handover.${phase}`)).parentSpanId, handover.spanId);

  const names = new Set(collector.metrics.map(({ name }) => name));
  const expected = Object.entries(declarations).filter(([key]) => !(key in frameworkMetrics || key in ingressMetrics));
  const unseen = expected.map(([, { name }]) => name).filter((name) => !names.has(name));
  t.deepEqual(unseen, []);
});

test.serial("a launch is one trace from the framework to its process, and goes on under the next leader; a failover is another (D15)", async (t) => {
  const cluster = shared();
  await using scheduler = await cluster.scheduler();
  const [id] = newIds("traced", 1) as [string];
  const { traceId, traceparent } = newTrace();
  const logged = cluster.agents[0]!.stderr.items.length;
  await scheduler.launch([cluster.witnesses.task(id)], { traceparent, tracestate: "ot=th:8" });
  await scheduler.until(id, "TASK_RUNNING");
  await cluster.witnesses.started([id]);

  const ofLaunch = (span: ReceivedSpan): boolean => span.traceId === traceId;
  const inState = (state: string, epoch: string) => (span: ReceivedSpan): boolean =>
    ofLaunch(span) && span.attributes["mesos.task.state"] === state && span.attributes["mesarch.epoch"] === epoch;
  const first = epochText(cluster.operator.leader!.epoch);
  const call = await arrived("mesarch.call ACCEPT", ofLaunch);
  const accept = await arrived("mesarch.accept", ofLaunch);
  const launch = await arrived("mesarch.agent.launch", ofLaunch);
  const start = await arrived("mesarch.task.start", ofLaunch);
  const parents = [
    [call.parentSpanId, FRAMEWORKS_SPAN],
    [accept.parentSpanId, call.spanId],
    [(await arrived("mesarch.commit", ofLaunch)).parentSpanId, accept.spanId],
    [launch.parentSpanId, accept.spanId],
    [start.parentSpanId, launch.spanId],
    [(await arrived("mesarch.status", inState("TASK_RUNNING", first))).parentSpanId, accept.spanId],
  ];
  for (const [actual, expected] of parents) t.is(actual, expected);
  const status = await arrived("mesarch.status", inState("TASK_RUNNING", first));
  const update = await arrived("mesarch.update", inState("TASK_RUNNING", first));
  t.like(update, { parentSpanId: status.spanId, kind: "SPAN_KIND_CONSUMER" });
  t.true(update.attributes["mesarch.update.acknowledged"]);
  for (const { attributes } of [call, accept, launch, start, status, update]) {
    t.like(attributes, { "mesos.task.id": id, "mesos.framework.id": call.attributes["mesos.framework.id"], "mesos.agent.id": accept.attributes["mesos.agent.id"] });
  }
  t.like(parseTraceparent(cluster.witnesses.starts(id)[0]!.traceparent), { traceId, spanId: start.spanId });
  t.like(await cluster.agents[0]!.logged("launching a task", logged), { trace_id: traceId, span_id: accept.spanId, epoch: first });

  const { epoch } = cluster.operator.leader!;
  const leader = await cluster.leader();
  const standby = cluster.masters.find((each) => each !== leader)!;
  const known = standby.stderr.items.length;
  await cluster.kill(leader);
  const next = epochText((await cluster.operator.nextLeader(epoch)).epoch);
  await jobs(cluster, scheduler, 1);
  const isNext = (span: ReceivedSpan): boolean => span.attributes["mesarch.epoch"] === next;
  const failover = await arrived("mesarch.failover", isNext);
  t.like(failover.attributes, { "mesarch.failover.cause": "crash" });
  t.deepEqual(failover.links?.map((link) => [link.traceId, link.spanId]), [[traceId, accept.spanId]]);
  for (const phase of failoverPhases) {
    const span = await arrived(`mesarch.failover.${phase}`, isNext);
    t.like(span, { traceId: failover.traceId, parentSpanId: failover.spanId });
    t.true(BigInt(span.startTimeUnixNano) <= BigInt(span.endTimeUnixNano), phase);
  }
  const [record] = await cluster.operator.leaderHistory({ limit: 1 });
  t.is(parseTraceparent(record!.traceparent)?.traceId, failover.traceId);
  for (const line of ["leading", "failover over"]) t.like(await standby.logged(line, known), { trace_id: failover.traceId, epoch: next });

  // Only now: the failover's trace links to tasks that still run when it is told.
  cluster.witnesses.end(id);
  await scheduler.until(id, "TASK_FINISHED");
  const finished = await arrived("mesarch.status", inState("TASK_FINISHED", next));
  t.is(finished.parentSpanId, accept.spanId);
  const life = await arrived("mesarch.task.run", ofLaunch);
  t.is(life.parentSpanId, accept.spanId);
  t.like(life.attributes, { "mesos.task.id": id, "mesos.task.state": "TASK_FINISHED", "process.exit.code": 0 });
  t.deepEqual(collector.spans.filter((span) => ofLaunch(span) && span.traceState !== "ot=th:8"), []);
});

test.serial("5.7 each leader dies right after it has answered launches: every trace of them is whole, every leadership told", async (t) => {
  const cluster = shared();
  await using scheduler = await cluster.scheduler();
  /** Task id to the framework's own span; every other launch belongs to none. */
  const launched = new Map<string, ReturnType<typeof parseTraceparent>>();
  const epochs = [epochText(cluster.operator.leader!.epoch)];
  for (let round = 1; round <= 3; round += 1) {
    const ids = newIds("traced", 8);
    const { epoch } = cluster.operator.leader!;
    await Promise.all(
      ids.map(async (id, index) => {
        const traceparent = index % 2 === 0 ? undefined : newTrace().traceparent;
        launched.set(id, parseTraceparent(traceparent));
        // Some are over, and out of the list of tasks, when the next one leads.
        if (index < 4) cluster.witnesses.end(id);
        await scheduler.launch([cluster.witnesses.task(id)], traceparent === undefined ? {} : { traceparent });
      }),
    );
    const leader = await cluster.leader();
    await cluster.kill(leader);
    epochs.push(epochText((await cluster.operator.nextLeader(epoch)).epoch));
    leader.start();
    await cluster.whole();
    // Its beginning is on record, half a second after it.
    await eventually("the record of a leadership", async () => {
      const [newest] = await cluster.operator.leaderHistory({ limit: 1 });
      return newest?.epoch !== undefined && epochText(newest.epoch) === epochs.at(-1);
    });
  }
  await scheduler.untilAll([...launched.keys()], "TASK_RUNNING");

  const traceOf = (id: string): ReceivedSpan[] => {
    const { traceId } = collector.spans.find((span) => span.name === "mesarch.agent.launch" && span.attributes["mesos.task.id"] === id) ?? {};
    return collector.spans.filter((span) => span.traceId === traceId);
  };
  const flawsOf = (): string[] => {
    const launches = [...launched].flatMap(([id, parent]) => gaps(traceOf(id), parent?.spanId).map((gap) => `${id}: ${gap}`));
    const told = collector.spans.filter(({ name }) => name === "mesarch.failover");
    const untold = epochs.filter((epoch) => !told.some(({ attributes }) => attributes["mesarch.epoch"] === epoch));
    const ids = new Set(collector.spans.map(({ traceId, spanId }) => `${traceId} ${spanId}`));
    const links = told.flatMap((span) => span.links ?? []).filter(({ traceId, spanId }) => !ids.has(`${traceId} ${spanId}`));
    return [...launches, ...untold.map((epoch) => `${epoch} is not told`), ...links.map(({ traceId }) => `no span for a link to ${traceId}`)];
  };
  await eventually("whole traces", () => flawsOf().length === 0).catch(() => {});
  t.deepEqual(flawsOf(), []);
  t.is(launched.size, 24);
  t.true(collector.spans.some(({ name, links = [] }) => name === "mesarch.failover" && links.length > 0));
  // Whoever wrote a span wrote the same.
  const contents = Map.groupBy(collector.spans, ({ spanId }) => spanId);
  for (const same of contents.values()) for (const span of same.slice(1)) t.deepEqual(span, same[0]);
});

test.serial("a drill is found by its id in the traces of its failovers, which link to the canaries'", async (t) => {
  const cluster = shared();
  const flags = ["--kind=handover", "--rounds=1", "--canaries=3", "--objective=60000", `--reports=${cluster.directory}/drills`];
  const { code, out, err } = await cluster.command("drill", "run", ...flags, "-o", "json");
  t.is(code, 0, err);
  const { id } = JSON.parse(out) as { id: string };
  const { links } = await arrived("mesarch.failover", ({ attributes }) => attributes["mesarch.drill.id"] === id);
  t.is(links?.length, new Set(links?.map(({ traceId }) => traceId)).size);
  t.true(links!.length > 0);
  for (const { spanId } of links!) await arrived("mesarch.accept", (span) => span.spanId === spanId);
});

test.serial("what somebody orders is part of the trace that it was ordered in, over gRPC and over HTTP", async (t) => {
  const cluster = shared();
  await using scheduler = await cluster.scheduler();
  const [id] = await services(cluster, scheduler, 1);
  const { traceId, traceparent } = newTrace();
  await scheduler.session.kill(id!, { traceparent });
  await scheduler.until(id!, "TASK_KILLED");
  const master = `http://127.0.0.1:${httpPorts[cluster.masters.indexOf(await cluster.leader())]}`;
  const order = { type: "DEACTIVATE_AGENT", deactivate_agent: { agent_id: { value: "nobody" } } };
  const { status } = await fetch(`${master}/api/v1`, { method: "POST", headers: { "content-type": "application/json", traceparent }, body: JSON.stringify(order) });
  t.is(status, 400);
  await cluster.operator.stepDown({ traceparent });

  const inTrace = (name: string): Promise<ReceivedSpan> => arrived(name, (span) => span.traceId === traceId);
  const ordered = async (name: string): Promise<ReceivedSpan> => {
    const span = await inTrace(`mesarch.call ${name}`);
    t.is(span.parentSpanId, FRAMEWORKS_SPAN, name);
    return span;
  };
  t.is((await inTrace("mesarch.agent.kill")).parentSpanId, (await ordered("KILL")).spanId);
  t.like(await ordered("DEACTIVATE_AGENT"), { status: { code: undefined }, attributes: { "mesarch.call.refusal": "Unknown agent" } });
  t.is((await inTrace("mesarch.handover")).parentSpanId, (await ordered("STEP_DOWN")).spanId);
});

// The last one: it ends the collector.
test.serial("a collector that is away harms nothing but the traces", async (t) => {
  const cluster = shared();
  await collector[Symbol.asyncDispose]();
  await using scheduler = await cluster.scheduler();
  const ids = await jobs(cluster, scheduler, 4);
  const leader = await cluster.leader();
  await cluster.kill(leader);
  leader.start();
  ids.push(...(await jobs(cluster, scheduler, 4)));
  await cluster.whole();
  await scheduler.untilAll(ids, "TASK_FINISHED");
  const [agent] = cluster.agents;
  await agent!.logged("telemetry could not be exported");
  t.deepEqual(scheduler.failedCalls, []);
});
