import test from "ava";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { Tables } from "../../../src/core/registry/tables.ts";
import { FailoverRecord, timesOf } from "../../../src/master/reporting/failover-record.ts";
import { traceFailover } from "../../../src/telemetry/traces/failover.ts";
import { TelemetryRecorder } from "../../../src/telemetry/recorder.ts";
import { FrameworkRecord, HeadRecord, TaskRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";

const TRACED = `00-${"a".repeat(32)}-${"b".repeat(16)}-01`;
const LAUNCHED_LATER = `00-${"c".repeat(32)}-${"d".repeat(16)}-01`;

test("D15, 5.1 tasks carried over are looked at after the takeover, and not all of them", (t) => {
  const tables = new Tables();
  tables.head = HeadRecord.fromPartial({ clusterClock: 100 });
  let looked = 0;
  const add = (serial: number, launchedAt: number, traceparent: string): void => {
    const launchId = serial.toString(16).padStart(32, "0");
    const record = TaskRecord.fromPartial({ launchId, frameworkId: "f", agentId: "a", info: { taskId: { value: launchId } }, launchedAt, traceparent });
    tables.apply({ table: "tasks", id: launchId, record });
  };
  add(1, 7, TRACED);
  for (let serial = 2; serial < 20_000; serial += 1) add(serial, 7, "");
  const summaries = tables.tasks.summaries.bind(tables.tasks);
  tables.tasks.summaries = () => summaries().map((record) => ((looked += 1), record));

  const telemetry = new TelemetryRecorder();
  const victory = { kind: "leading", revision: 5, cause: "crash", previous: undefined, gapStart: { earliestAt: 0, latestAt: 0 }, detectedAt: 0, electedAt: 0 } as const;
  const epoch = { generation: 1, revision: 4 };
  const record = new FailoverRecord({ clock: new ManualClock(), telemetry, victory, epoch, master: "m", tables });
  t.is(looked, 0);
  add(20_000, 101, LAUNCHED_LATER);
  record.close();
  t.true(looked > 0 && looked <= 10_000, `${looked} looked at`);
  t.deepEqual(telemetry.spans.find(({ name }) => name === "mesarch.failover")!.links, [TRACED]);
});

test("5.7 links are one for each trace that is kept, and found when a failover is first described: a task may end meanwhile", (t) => {
  const tables = new Tables();
  tables.head = HeadRecord.fromPartial({ clusterClock: 100 });
  const info = { labels: { labels: [{ key: "mesarch.drill", value: "d1" }] } };
  tables.apply({ table: "frameworks", id: "f", record: FrameworkRecord.fromPartial({ info }) });
  const ids = ["1", "2", "3"].map((digit) => digit.repeat(32));
  for (const [index, traceparent] of [TRACED, TRACED.replace("bbbb", "eeee"), LAUNCHED_LATER.replace(/01$/, "00")].entries()) {
    const record = TaskRecord.fromPartial({ launchId: ids[index]!, frameworkId: "f", agentId: "a", info: { taskId: { value: ids[index]! } }, launchedAt: 7, traceparent });
    tables.apply({ table: "tasks", id: record.launchId, record });
  }
  const telemetry = new TelemetryRecorder();
  const victory = { kind: "leading", revision: 5, cause: "crash", previous: undefined, gapStart: { earliestAt: 0, latestAt: 0 }, detectedAt: 0, electedAt: 0 } as const;
  const record = new FailoverRecord({ clock: new ManualClock(), telemetry, victory, epoch: { generation: 1, revision: 4 }, master: "m", tables });
  const { traceparent, drill } = record.described();
  for (const id of ids) tables.apply({ table: "tasks", id, record: undefined });
  record.close();
  const root = telemetry.spans.find(({ name }) => name === "mesarch.failover")!;
  t.deepEqual(root.links, [TRACED]);
  t.is(root.traceparent, traceparent);
  t.deepEqual([drill, root.attributes["mesarch.drill.id"]], ["d1", "d1"]);

  telemetry.keepsFailovers = false;
  const untraced = new FailoverRecord({ clock: new ManualClock(), telemetry, victory, epoch: { generation: 1, revision: 4 }, master: "m", tables });
  t.is(untraced.described().traceparent, "", "no collector knows it");
});

test("5.7 a first launch long after a failover is on record, and whoever tells the failover tells the same", (t) => {
  const [own, next] = [new TelemetryRecorder(), new TelemetryRecorder()];
  const [clock, tables] = [new ManualClock(), new Tables()];
  const victory = { kind: "leading", revision: 5, cause: "crash", previous: undefined, gapStart: { earliestAt: 0, latestAt: 0 }, detectedAt: 0, electedAt: 0 } as const;
  const record = new FailoverRecord({ clock, telemetry: own, victory, epoch: { generation: 1, revision: 4 }, master: "m", tables });
  clock.advance(500);
  record.reached("agentsConfirmed");
  clock.advance(9_500);
  record.close();
  clock.advance(60_000);
  t.true(record.reached("firstLaunch"));
  t.is(record.record.phases?.firstLaunchMs, 70_000);
  traceFailover(next, timesOf(tables, record.record));
  t.deepEqual(next.spans, own.spans);
});
