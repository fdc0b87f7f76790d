/** `mesarch trace` prints the registry's timestamps in order, with the span names that are exported to a collector. */
import test from "ava";
import { runCli } from "../../../src/cli/program.ts";
import { LeaderHistory, type OperatorResponse, Tasks } from "../../../src/wire/gen/mesarch/v1/operator.ts";
import { TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { FakeMaster } from "../../support/fakes/fake-master.ts";
import { memoryIo } from "../../support/fakes/memory-io.ts";

const WALL = 1_700_000_000_000;
const traceId = "a".repeat(32);
const traceparent = `00-${traceId}-${"b".repeat(16)}-01`;

async function trace(answer: OperatorResponse["answer"], ...args: string[]): Promise<{ code: number; out: string; err: string }> {
  await using master = await FakeMaster.start("m1");
  master.lead(5);
  master.onOperator = () => answer;
  const io = memoryIo({ MESARCH_MASTERS: master.address });
  const code = await runCli(["trace", ...args], io);
  return { code, out: io.out(), err: io.err() };
}

const task = (traced: boolean, flags = "01"): OperatorResponse["answer"] => {
  const states = [
    { state: TaskState.TASK_RUNNING, atMs: WALL + 40 },
    { state: TaskState.TASK_FAILED, atMs: WALL + 2_040 },
  ];
  const call = { calledMs: WALL, decidedMs: WALL + 3, epoch: { generation: 1, revision: 5 } };
  const status = {
    state: TaskState.TASK_FAILED,
    message: "Command exited with status 3",
    labels: { labels: [{ key: "mesarch.exit_status", value: "3" }] },
  };
  const record = {
    frameworkId: "f",
    agentId: "a",
    status,
    traceparent: traced ? traceparent.replace(/01$/, flags) : "",
    times: { ...(traced && call), runningMs: WALL + 40, states },
  };
  return { $case: "tasks", value: Tasks.fromPartial({ tasks: [{ record, shownState: TaskState.TASK_FAILED }] } as never) };
};

test("a task's trace is printed as a tree of spans, with the trace id for the collector", async (t) => {
  const { code, out, err } = await trace(task(true), "task", "t1");
  t.is(code, 0, err);
  t.deepEqual(
    out
      .trimEnd()
      .split("\n")
      .map((line) => line.trim().replaceAll(/ {2,}/g, " | ")),
    [
      "AFTER | SPAN | TOOK | WHAT",
      "0ms | mesarch.call ACCEPT | 3ms | of framework f, leadership 1-5",
      "3ms | mesarch.accept | - | on agent a",
      "40ms | mesarch.status | - | TASK_RUNNING",
      "40ms | mesarch.task.run | 2.00s | TASK_FAILED, exit code 3, Command exited with status 3",
      "2.04s | mesarch.status | - | TASK_FAILED",
    ],
  );
  t.regex(err, new RegExp(`^trace ${traceId}$`, "m"));
  const document = JSON.parse((await trace(task(true), "task", "t1", "-o", "json")).out);
  t.like(document, { kind: "Trace", traceId });
  t.like(document.root.children[0].children[1], { name: "mesarch.task.run", startMs: WALL + 40, endMs: WALL + 2_040 });
});

test("a task's timeline is shown from the registry even if it was not traced", async (t) => {
  const { out, err } = await trace(task(false), "task", "t1");
  t.regex(out, /^ +- +mesarch\.accept +- +on agent a\n +0ms +mesarch\.status +- +TASK_RUNNING\n/m);
  t.notRegex(err, /^trace/m);
});

test("the id of an unsampled trace is not printed, because no collector has it", async (t) => {
  const { out, err } = await trace(task(true, "00"), "task", "t1");
  t.regex(out, /mesarch\.call ACCEPT/);
  t.notRegex(err, /^trace/m);
});

test("a task that terminated without a status update has no end time", async (t) => {
  const status = { state: TaskState.TASK_RUNNING, message: "Command started" };
  const times = { runningMs: WALL, states: [{ state: TaskState.TASK_RUNNING, atMs: WALL }] };
  const tasks = [{ record: { status, times }, shownState: TaskState.TASK_GONE_BY_OPERATOR }];
  const { out } = await trace({ $case: "tasks", value: Tasks.fromPartial({ tasks } as never) }, "task", "t1");
  t.regex(out, /^ *0ms +mesarch\.task\.run +- +TASK_GONE_BY_OPERATOR$/m);
});

test("a failover is selected by its epoch and shown phase by phase", async (t) => {
  const phases = { detectedMs: 5, deposedMs: 60, electedMs: 61, loadedMs: 113, agentsConfirmedMs: 180, firstLaunchMs: 900 };
  const leader = {
    epoch: { generation: 1, revision: 9 },
    master: "m2",
    previousMaster: "m1",
    cause: "crash",
    electedAtMs: WALL,
    phases,
    traceparent,
  };
  const history: OperatorResponse["answer"] = { $case: "leaderHistory", value: LeaderHistory.fromPartial({ leaders: [leader] }) };
  const { code, out, err } = await trace(history, "failover", "1-9");
  t.is(code, 0, err);
  t.regex(out, /^ *0ms +mesarch\.failover +900ms +crash: from m1 to m2$/m);
  t.regex(out, /^ *113ms +mesarch\.failover\.agents_confirmed +67ms/m);
  t.regex(out, /^ *113ms +mesarch\.failover\.first_launch +787ms/m);
  t.is((await trace(history, "failover", "1-8")).code, 3);
  t.is((await trace(history, "failover")).out, out);
});
