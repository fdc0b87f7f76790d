/** Every string, list and map of a scheduler call costs the leader linear time, and no call makes a long step (13.7, 13.8). */
import test from "ava";
import { limits } from "../../src/core/model/bounds/limits.ts";
import { type Offer_Operation, Offer_Operation_Type as Operation, type TaskInfo, TaskState } from "../../src/wire/gen/mesos/v1/mesos.ts";
import { Call, Call_Type as CallType } from "../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { decodeJson, decodeJsonInSteps, encodeJson } from "../../src/wire/json/index.ts";
import { MAX_MAP_ENTRIES } from "../../src/wire/json/map-bounds.ts";
import { decodeInSteps, SteppedReader } from "../../src/wire/protobuf-steps.ts";
import { superlinearCost } from "../support/growth.ts";
import { CUSTOM_EXECUTOR, DEFAULT_EXECUTOR, fullTask, MESOS_CONTAINER, smallTask } from "./examples.ts";
import { MasterRig, ROLE } from "./master-rig.ts";
import { variantsOf } from "./message-variants.ts";

const SIZES = { text: 64_000, list: 8_000 };

function accept({ framework }: MasterRig, operation: Offer_Operation, offerId = framework.offer().id): Call {
  return { type: CallType.ACCEPT, frameworkId: { value: framework.id }, accept: { offerIds: [offerId!], operations: [operation] } };
}

const launch = (...taskInfos: TaskInfo[]): Offer_Operation => ({ type: Operation.LAUNCH, launch: { taskInfos } });
const group = (tasks: TaskInfo[], executor = DEFAULT_EXECUTOR): Offer_Operation => ({
  type: Operation.LAUNCH_GROUP,
  launchGroup: { executor, taskGroup: { tasks } },
});
const tasksFor = ({ agent }: MasterRig, count: number): TaskInfo[] => Array.from({ length: count }, (_, i) => smallTask(agent.id, `t${i}`));

function subscribe(roles: string[] = [ROLE], patterns: string[] = ["a"]): Call {
  const attributeConstraints = patterns.map((regex) => ({ selector: { attributeName: "rack" }, predicate: { textMatches: { regex } } }));
  const offerConstraints = { roleConstraints: { [roles[0]!]: { groups: [{ attributeConstraints }] } } };
  const frameworkInfo = { user: "u", name: "n", roles, capabilities: [{ type: 6 as const }] };
  return Call.fromPartial({ type: CallType.SUBSCRIBE, subscribe: { frameworkInfo, offerConstraints } });
}

const simple = (call: Parameters<typeof Call.fromPartial>[0]) => (rig: MasterRig) =>
  Call.fromPartial({ ...call, frameworkId: { value: rig.framework.id } });
const [taskId, agentId, executorId] = [{ value: "t" }, { value: "a" }, { value: "e" }];
const TASK = "accept.operations[].launch.task_infos[]";

/** A valid call, and the part of it whose fields are grown. */
const examples: readonly (readonly [part: string, make: (rig: MasterRig) => Call])[] = [
  ["subscribe", () => subscribe()],
  [TASK, (rig) => accept(rig, launch(fullTask(rig.agent.id)))],
  [`${TASK}.container`, (rig) => accept(rig, launch(fullTask(rig.agent.id, MESOS_CONTAINER)))],
  ["accept.operations[].launch_group.executor", (rig) => accept(rig, group(tasksFor(rig, 3), CUSTOM_EXECUTOR))],
  ["accept.offer_ids[]", (rig) => accept(rig, launch(smallTask(rig.agent.id)))],
  ["decline", simple({ type: CallType.DECLINE, decline: {} })],
  ["kill", simple({ type: CallType.KILL, kill: { taskId } })],
  ["reconcile", simple({ type: CallType.RECONCILE, reconcile: {} })],
  ["reconcile_operations", simple({ type: CallType.RECONCILE_OPERATIONS, reconcileOperations: {} })],
  ["message", simple({ type: CallType.MESSAGE, message: { agentId, executorId, data: new Uint8Array(1) } })],
  ["suppress", simple({ type: CallType.SUPPRESS, suppress: {} })],
  ["revive", simple({ type: CallType.REVIVE, revive: {} })],
];

function handled(make: (rig: MasterRig) => Call): MasterRig {
  const rig = new MasterRig();
  rig.call(make(rig));
  return rig;
}

/** The messages of all statuses and errors that the framework received. */
const refusals = ({ events }: MasterRig): string[] => events.flatMap(({ update, error }) => update?.status?.message ?? error?.message ?? []);

for (const [part, make] of examples) {
  test(`13.7 each field of ${part} costs linear time`, (t) => {
    const valid = handled(make);
    t.deepEqual([...refusals(valid).filter((text) => !text.startsWith("Reconciliation")), ...valid.replies.filter((reply) => reply !== "202 ")], []);
    // The fields of an executor are grown with the group.
    const variants = variantsOf(Call.$type, (path) => (!path.startsWith(part) && !part.startsWith(path)) || path === `${TASK}.executor`);
    t.true(variants.length > 0);
    for (const { path, kind, grow } of variants) {
      for (const unit of kind === "text" ? ["/a", " "] : [""]) {
        const cost = superlinearCost(
          SIZES[kind],
          (size) => {
            const rig = new MasterRig();
            const call = grow(make(rig), size, unit);
            return () => {
              rig.call(call);
              rig.view();
            };
          },
          25,
        );
        t.is(cost, undefined, `${kind} ${path}`);
      }
    }
  });
}

const withArguments = (task: TaskInfo, count: number): TaskInfo => ({
  ...task,
  command: { ...task.command!, arguments: Array.from({ length: count }, () => "a") },
});

test("13.7 a task with too many elements is refused, and the next task of the call is launched", (t) => {
  const rig = handled((each) => {
    const [first, second] = tasksFor(each, 2);
    return accept(each, launch(withArguments(first!, limits.infoElements), withArguments(second!, limits.infoElements - 100)));
  });
  t.deepEqual(refusals(rig), ["Task has more than 100000 fields and list entries; pass long lists in a file"]);
  t.like(rig.events[0]!.update!.status, { state: TaskState.TASK_ERROR, taskId: { value: "t0" } });
  t.is(rig.scenario.tables.tasks.size, 1);
});

test("13.8 large tasks of one ACCEPT get a step each", (t) => {
  const rig = handled((each) => accept(each, launch(...tasksFor(each, 5).map((task) => withArguments(task, 10_000)))));
  t.is(rig.scenario.tables.tasks.size, 5);
  t.is(rig.stepsMs.length, 5);
});

test("13.7 the executor of a group counts once for each task", (t) => {
  const labels = { labels: Array.from({ length: 2_000 }, () => ({ key: "k" })) };
  const rig = handled((each) => accept(each, group(tasksFor(each, 100), { ...DEFAULT_EXECUTOR, labels })));
  t.is(refusals(rig).length, 100);
  t.regex(refusals(rig)[0]!, /^What is launched together has more than 100000 fields/);
});

test("13.8 a group with too many tasks is refused in steps", (t) => {
  const rig = handled((each) => accept(each, group(tasksFor(each, 1_000))));
  t.deepEqual([...new Set(refusals(rig))], ["A task group may have 100 tasks, and this one has 1000"]);
  t.deepEqual([refusals(rig).length, rig.stepsMs.length], [1_000, 10]);
});

test("13.7 a long value is not repeated in the status of each task", (t) => {
  const staleOffer = handled((rig) => accept(rig, launch(...tasksFor(rig, 100)), { value: "o".repeat(4_000) }));
  t.is(refusals(staleOffer).length, 100);
  t.true(staleOffer.eventBytes < 100 * 1_000);
  const badVariable = handled((rig) => {
    const [first, ...others] = tasksFor(rig, 100);
    const command = { ...first!.command!, environment: { variables: [{ name: "n".repeat(500_000) }] } };
    return accept(rig, group([{ ...first!, command }, ...others]));
  });
  t.regex(refusals(badVariable)[99]!, /^Task 't0' is invalid: Environment variable 'n+…n+' must have a value set$/);
  t.true(badVariable.eventBytes < 100 * 5_000);
});

test("13.7 a call that refers to an overlong id is refused", (t) => {
  const rig = handled(simple({ type: CallType.RECONCILE, reconcile: { tasks: [{ taskId: { value: "t".repeat(limits.nameLength + 1) } }] } }));
  t.deepEqual(rig.replies, ["400 Failed to validate scheduler::Call: An ID is longer than 4096 characters"]);
});

test("13.7 roles with their ancestors, and the patterns of all constraints, are bounded", (t) => {
  const roles = (depth: number): string[] => Array.from({ length: 1_000 }, (_, i) => `r${i}${"/a".repeat(depth - 1)}`);
  const patterns = (count: number): string[] => Array.from({ length: count }, () => "(?i)".repeat(1_000));
  t.deepEqual(refusals(handled(() => subscribe(roles(10), patterns(25)))), []);
  t.regex(refusals(handled(() => subscribe(roles(11))))[0]!, /more than 10000 roles, counting their ancestors/);
  t.regex(refusals(handled(() => subscribe([ROLE], patterns(26))))[0]!, /more than 100000 characters together/);
});

test("13.7 every decoder of calls refuses an overlong map key and an overlong map", (t) => {
  const finish = <T>(steps: Generator<void, T>): T => {
    for (let step = steps.next(); ; step = steps.next()) if (step.done === true) return step.value;
  };
  const decoders: readonly ((call: Call) => Call)[] = [
    (call) => decodeJson(Call, encodeJson(Call, call)),
    (call) => finish(decodeJsonInSteps(Call, Buffer.from(encodeJson(Call, call)), limits.callWords)),
    (call) => finish(decodeInSteps(Call, new SteppedReader(Call.encode(call).finish(), limits.callWords))),
  ];
  const [list, key] = variantsOf(Call.$type).filter(({ path }) => path === "subscribe.framework_info.offer_filters[]");
  for (const decode of decoders) {
    const { offerFilters } = decode(list!.grow(subscribe(), MAX_MAP_ENTRIES)).subscribe!.frameworkInfo!;
    t.is(Object.keys(offerFilters).length, MAX_MAP_ENTRIES);
    t.throws(() => decode(list!.grow(subscribe(), MAX_MAP_ENTRIES + 1)), { message: /a map has more than 50000 entries/ });
    t.throws(() => decode(key!.grow(subscribe(), 70_000)), { message: /a map key is longer than 4096 characters/ });
  }
});

test("13.7 overlong roles, resource names and ids of operations and inverse offers are refused", (t) => {
  const long = "a".repeat(limits.hashedLength + 1);
  const launchWith = (change: object) => (rig: MasterRig) => {
    const task = smallTask(rig.agent.id);
    return accept(rig, launch({ ...task, resources: [{ ...task.resources[0], ...change }] }));
  };
  const calls = [
    launchWith({ name: long }),
    launchWith({ allocationInfo: { role: long } }),
    simple({ type: CallType.REVIVE, revive: { roles: [long] } }),
    simple({ type: CallType.SUPPRESS, suppress: { roles: [long] } }),
    simple({ type: CallType.DECLINE_INVERSE_OFFERS, declineInverseOffers: { inverseOfferIds: [{ value: long }] } }),
    simple({ type: CallType.ACKNOWLEDGE_OPERATION_STATUS, acknowledgeOperationStatus: { operationId: { value: long } } }),
  ];
  for (const make of calls) t.regex(handled(make).replies.join(), /^400 .* is longer than 16383 characters$/);
  t.regex(handled(simple({ type: CallType.REVIVE, revive: { roles: [long.slice(1)] } })).replies.join(), /^202/);
});

test("13.7 long unknown names of an enum take linear time", (t) => {
  let first = 0;
  const cost = superlinearCost(1_000, (count) => {
    const capabilities = Array.from({ length: count }, () => ({ type: String((first += 1)).padStart(17_000, "a") }));
    const text = JSON.stringify({ subscribe: { framework_info: { user: "u", name: "n", capabilities } } });
    return () => decodeJson(Call, text);
  });
  t.is(cost, undefined);
});
