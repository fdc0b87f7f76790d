/** A leader's decisions depend only on its inputs. They are plain data, and every change in the machine's environment arrives as one. */
import test, { type ExecutionContext } from "ava";
import { setImmediate as turn } from "node:timers/promises";
import { MasterMachine } from "../../../src/core/master/machine.ts";
import { defaultMasterSettings } from "../../../src/core/master/step/settings.ts";
import { Tables } from "../../../src/core/registry/tables.ts";
import type { EdgeCaller, Kind } from "../../../src/core/model/access/caller.ts";
import { CandidateRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { Call_Type as OperatorCall } from "../../../src/wire/gen/mesos/v1/master/master.ts";
import { Call_Type } from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { FIRST_FORMAT } from "../../../src/core/registry/formats.ts";
import { RegistryWriter } from "../../../src/master/registry-writer.ts";
import { confirmedAgent, Masters, SchedulerClient } from "../masters.ts";

const OLDER_KEY = "cand/older.i.1";

function olderMasterJoins({ server }: Masters): void {
  const record = CandidateRecord.fromPartial({ master: "older", incarnation: "i", address: "older:6050", formats: [1] });
  server.apply([{ key: OLDER_KEY, value: CandidateRecord.encode(record).finish() }]);
}

function eventsOf({ items }: SchedulerClient) {
  return items.flatMap(({ item }) => (item?.$case === "event" ? [item.value] : []));
}

/** Launches a task with an executor, which needs format 2, on the newest offer. */
function launch(framework: SchedulerClient, id: string): number {
  const offer = eventsOf(framework).findLast(({ offers }) => offers !== undefined)!.offers!.offers[0]!;
  const resources = [{ name: "cpus", type: 0, scalar: { value: 1 } }];
  const executor = { executorId: { value: id }, command: { value: "./run" }, resources };
  const task = { name: id, taskId: { value: id }, agentId: offer.agentId, resources, executor };
  const accept = { offerIds: [offer.id], operations: [{ type: 1, launch: { taskInfos: [task] } }], filters: { refuseSeconds: 0 } };
  return framework.call({ type: Call_Type.ACCEPT, accept } as never);
}

function refusalOf(framework: SchedulerClient, id: string): string {
  return eventsOf(framework).find(({ update }) => update?.status?.taskId?.value === id)?.update?.status?.message ?? "";
}

/** Records the inputs and outputs of one master's machine. It is selected by name, because other tests share this process. */
function record(t: ExecutionContext, name: string) {
  const recording = { start: undefined as any, draws: [] as unknown[], steps: [] as any[] };
  // oxlint-disable-next-line typescript/unbound-method
  const { step } = MasterMachine.prototype;
  t.teardown(() => void (MasterMachine.prototype.step = step));
  MasterMachine.prototype.step = function (this: MasterMachine, input, now) {
    const state: any = this.state;
    if (state.leadership.master !== name) return step.call(this, input, now);
    if (recording.start === undefined) {
      const { leadership, settings, policy, compatibility, reign, idNonce, startedAt, startedAtMs, tables, random } = state;
      const options = { leadership, settings: { ...settings, policy }, compatibility, reign, wallMs: startedAtMs, watched: state.watched.own };
      recording.start = structuredClone({ options, startedAt, meta: tables.meta, head: tables.head });
      recording.draws.push(idNonce);
      const drawn = (value: unknown): unknown => (recording.draws.push(value), value);
      state.random = { hex: (bytes: number) => drawn(random.hex(bytes)), uniform: () => drawn(random.uniform()) };
    }
    // The head is written by the loop, when a batch commits.
    const given = structuredClone({ input, now, head: state.tables.head });
    const result = step.call(this, input, now);
    recording.steps.push({ ...given, output: outputOf(result) });
    return result;
  };
  return recording;
}

function outputOf({ atoms, messages, continuation }: ReturnType<MasterMachine["step"]>): unknown {
  return structuredClone({ changes: atoms.map(({ changes }) => changes), messages, continuation });
}

test("the inputs of a leader with secured and audited callers can be cloned, and replayed with the same results", async (t) => {
  const recording = record(t, "recorded");
  const audited: string[] = [];
  const secured = (kind: Kind): EdgeCaller => ({
    kind,
    principal: kind,
    users: ["root"],
    recheck: () => undefined,
    audit: (what) => void audited.push(what),
  });
  let acls = { permissive: true, entries: {} };
  const policy = {
    get acls() {
      return acls;
    },
  };
  await using masters = new Masters();
  await masters.start(["recorded"], { initialFormat: FIRST_FORMAT, machine: { ...defaultMasterSettings, policy } });
  const leader = masters.leader();
  const agent = await confirmedAgent(masters, "a", "cpus:8;mem:1024", "recorded", { caller: secured("agent"), protocol: 4 });
  const framework = new SchedulerClient(leader, "f1", secured("framework"));
  await masters.run(1_500);

  const { operators, mesosOperator } = leader.master;
  const admin = secured("admin");
  operators.subscribe({ send: () => {}, whenIdle: (callback) => callback(), close: () => {} }, true, admin);
  const responses = Promise.all([
    operators.call({ allowStale: false, call: { $case: "setWeight", value: { role: "r", weight: 2 } } }, admin),
    mesosOperator.call({ type: OperatorCall.UPDATE_WEIGHTS, updateWeights: { weightInfos: [{ role: "s", weight: 3 }] } }, admin),
    mesosOperator.call({ type: OperatorCall.GET_AGENTS }, admin),
  ]);
  await masters.run(100);
  await responses;

  const changes = {
    withOlder: () => olderMasterJoins(masters),
    alone: () => masters.server.apply([{ key: OLDER_KEY }]),
    forbidden: () => (acls = { permissive: true, entries: { run_tasks: [{ principals: { type: "any" }, objects: { type: "none" } }] } }),
  };
  for (const [id, change] of Object.entries(changes)) {
    change();
    await masters.calm();
    launch(framework, id);
    await masters.run(1_500);
  }
  t.regex(refusalOf(framework, "withOlder"), /older version/);
  t.true(agent.said("launch"));
  t.regex(refusalOf(framework, "forbidden"), /run_tasks/);
  for (const what of ["register agent", "SUBSCRIBE", "ACCEPT", "setWeight", "UPDATE_WEIGHTS"]) t.true(audited.includes(what), what);
  const { start, draws, steps } = recording;
  const withCallers = new Set(steps.flatMap(({ input }) => (input.caller === undefined ? [] : input.kind)));
  t.deepEqual([...withCallers].sort(), ["agentOpened", "call", "mesosOrder", "operator", "rowsWanted", "snapshotWanted", "subscribe"]);

  const tables = new Tables();
  tables.apply({ table: "meta", id: "", record: start.meta });
  tables.head = start.head;
  const random = { hex: () => draws.shift(), uniform: () => draws.shift() };
  const fresh = new MasterMachine({ ...start.options, tables, random, encoder: new RegistryWriter() }, start.startedAt);
  recording.steps = [];
  for (const { input, now, head, output } of steps) {
    tables.head = head;
    t.deepEqual(outputOf(fresh.step(input, now)), output, input.kind);
  }
});

test("13.1 an older master that joins the queue stops a launch that already waits in the mailbox", async (t) => {
  await using masters = new Masters();
  await masters.start(["m1"], { initialFormat: FIRST_FORMAT });
  await confirmedAgent(masters, "a", "cpus:8;mem:1024", "m1", { protocol: 4 });
  const framework = new SchedulerClient(masters.leader(), "f1");
  await masters.run(1_500);
  const call = launch(framework, "t");
  olderMasterJoins(masters);
  // The watch makes progress without the clock; the mailbox does not.
  for (let turns = 0; turns < 12; turns += 1) await turn();
  t.is(framework.reply(call), undefined);
  await masters.run(100);
  t.regex(refusalOf(framework, "t"), /older version/);
});

test("3.5, 13.1 a machine that is rebuilt after the store was full still accounts for an older master", async (t) => {
  await using masters = new Masters();
  await masters.start(["m1"], { initialFormat: FIRST_FORMAT });
  olderMasterJoins(masters);
  await masters.run(100);
  masters.server.full = true;
  const cut = new SchedulerClient(masters.leader(), "f0");
  await masters.run(100);
  t.true(cut.closed);
  masters.server.full = false;
  await masters.run(10_000);
  await confirmedAgent(masters, "a", "cpus:8;mem:1024", "m1", { protocol: 4 });
  const framework = new SchedulerClient(masters.leader(), "f1");
  await masters.run(1_500);
  launch(framework, "t");
  await masters.run(100);
  t.regex(refusalOf(framework, "t"), /older version/);
});
