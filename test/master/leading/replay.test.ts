/** A leader's decisions depend only on its inputs. They are plain data, and every change in the machine's environment arrives as one. */
import test, { type ExecutionContext } from "ava";
import { MasterMachine } from "../../../src/core/master/machine.ts";
import { defaultMasterSettings } from "../../../src/core/master/step/settings.ts";
import { Tables } from "../../../src/core/registry/tables.ts";
import type { EdgeCaller, Kind } from "../../../src/core/model/access/caller.ts";
import { CandidateRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { Call_Type as OperatorCall } from "../../../src/wire/gen/mesos/v1/master/master.ts";
import { Call_Type } from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { NEWEST_FORMAT } from "../../../src/core/registry/formats.ts";
import { RegistryWriter } from "../../../src/master/registry-writer.ts";
import { confirmedAgent, Masters, SchedulerClient } from "../masters.ts";
import { KeyFileSeal } from "../../../src/security/key-file-seal.ts";

const SECRET = "hunter2";
const OTHER_KEY = "cand/other.i.1";

/** It has no key for secrets. */
function otherMasterJoins({ server }: Masters): void {
  const record = CandidateRecord.fromPartial({
    master: "other",
    incarnation: "i",
    address: "other:6050",
    version: "0.9.0",
    formats: [NEWEST_FORMAT],
  });
  server.apply([{ key: OTHER_KEY, value: CandidateRecord.encode(record).finish() }]);
}

function eventsOf({ items }: SchedulerClient) {
  return items.flatMap(({ item }) => (item?.$case === "event" ? [item.value] : []));
}

/** Launches a task with an executor on the newest offer. */
function launch(framework: SchedulerClient, id: string): number {
  const offer = eventsOf(framework).findLast(({ offers }) => offers !== undefined)!.offers!.offers[0]!;
  const resources = [{ name: "cpus", type: 0, scalar: { value: 1 } }];
  const environment = { variables: [{ name: "KEY", type: 2, secret: { type: 2, value: { data: Buffer.from(SECRET) } } }] };
  const executor = { executorId: { value: id }, command: { value: "./run", environment }, resources };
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
  await masters.start(["recorded"], { machine: { ...defaultMasterSettings, policy } });
  const leader = masters.leader();
  const agent = await confirmedAgent(masters, "a", "cpus:8;mem:1024", "recorded", { caller: secured("agent") });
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
    withOther: () => otherMasterJoins(masters),
    alone: () => masters.server.apply([{ key: OTHER_KEY }]),
    forbidden: () => (acls = { permissive: true, entries: { run_tasks: [{ principals: { type: "any" }, objects: { type: "none" } }] } }),
  };
  for (const [id, change] of Object.entries(changes)) {
    change();
    await masters.calm();
    launch(framework, id);
    await masters.run(1_500);
  }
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

test("3.5, 13.16 a machine that is rebuilt after the store was full still accounts for a master without the key", async (t) => {
  await using masters = new Masters();
  masters.seal = await KeyFileSeal.of("a file of many random digits");
  await masters.start(["m1"]);
  otherMasterJoins(masters);
  await masters.run(100);
  masters.server.full = true;
  const cut = new SchedulerClient(masters.leader(), "f0");
  await masters.run(100);
  t.true(cut.closed);
  masters.server.full = false;
  await masters.run(10_000);
  await confirmedAgent(masters, "a", "cpus:8;mem:1024");
  const framework = new SchedulerClient(masters.leader(), "f1");
  await masters.run(1_500);
  launch(framework, "t");
  await masters.run(100);
  t.true(masters.server.rows().some(({ key, value }) => key.startsWith("t/") && Buffer.from(value).includes(SECRET)));
});
