import test from "ava";
import { MesosReport } from "../../../src/agent/reporting/mesos-report.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { ExecutorInfo_Type as ExecutorType } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { AgentWorld } from "../../core/agent/agent-world.ts";

const MEBIBYTE = 1024n * 1024n;
const mem = (value) => [{ name: "mem", scalar: { value } }];
const task = (category, requested, limit) => {
  const limits = limit === undefined ? {} : { mem: { value: limit } };
  return { category, info: { resources: mem(requested), limits } };
};

test("an executor's limit includes its own resources and the limits of its active tasks", async (t) => {
  const { state } = AgentWorld.started().machine;
  const containers = { usage: async (runs) => new Map(runs.map((run) => [run, {}])) };
  const report = new MesosReport({ state, containers, clock: new ManualClock(), telemetry: new TelemetryRecorder(), own: undefined });
  const limitOf = async (resources, ...tasks) => (await report.usage([{ containerId: "c", resources, tasks }])).get("c").memLimitBytes / MEBIBYTE;
  t.is(await limitOf(mem(160), task("launched", 64, 256), task("queued", 64), task("completed", 32, 48)), 352n);
  t.is(await limitOf(mem(160), task("launched", 64, Infinity), task("launched", 64, 65)), 1024n, "capped at the agent's total");
  t.is(await limitOf(mem(32)), 32n);
});

test("the traffic of a task group's shared network is counted once", async (t) => {
  const { state } = AgentWorld.started().machine;
  const usage = { netRxBytes: 70n, memRssBytes: 5n };
  const containers = { usage: async (runs) => new Map(runs.map((run) => [run, usage])) };
  const executor = { accepted: { task: { executor: { type: ExecutorType.DEFAULT } } } };
  state.runs.set("group", { id: "group", executor, members: new Map(["a", "b"].map((id) => [id, { run: { id } }])) });
  const report = new MesosReport({ state, containers, clock: new ManualClock(), telemetry: new TelemetryRecorder(), own: undefined });
  t.like((await report.usage([{ containerId: "group", resources: [], tasks: [] }])).get("group"), { netRxBytes: 70n, memRssBytes: 10n });
});
