/** The contract of the Mesos operator API, which every transport must satisfy. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ExecutionContext, TestFn } from "ava";
import { stateName } from "../../src/core/model/task-state.ts";
import { Call_Type as Type, type Event, Event_Type, Response_Type } from "../../src/wire/gen/mesos/v1/master/master.ts";
import { TaskState } from "../../src/wire/gen/mesos/v1/mesos.ts";
import { accept, pair, RawAgent, RawScheduler, Rig, task, until } from "../hostile/rig.ts";
import { MesosSubscriber } from "../support/mesos-subscriber.ts";
import type { OperatorResult, EventStream, OperatorTransport } from "./operator-transports.ts";

const statusLine = ({ code, message }: OperatorResult): string => `${code} ${message}`.trim();

/** Sends a call that has no arguments, and returns its response. */
const query = async (transport: OperatorTransport, type: Type) => (await transport.call({ type })).response!;

async function launch({ scheduler, agent }: { scheduler: RawScheduler; agent: RawAgent }, taskId: string): Promise<void> {
  const offer = scheduler.offers.findLast(({ agentId }) => agentId!.value === agent.agentId)!;
  scheduler.call(accept([offer.id!.value!], [task(taskId, agent.agentId)]));
  await until(() => agent.said("launch").some((one) => one.task?.taskId?.value === taskId), "a launch");
}

async function next({ events }: EventStream, type: Event_Type, wanted: (event: Event) => boolean = () => true): Promise<Event> {
  const is = (event: Event): boolean => event.type === type && wanted(event);
  await events.until(`an event of type ${type}`, (items) => items.some(is));
  return events.items.find(is)!;
}

/** `name` distinguishes the transports that are tested in one file. */
export function operatorContract(test: TestFn, name: string, open: (rig: Rig) => OperatorTransport): void {
  const suite = (title: string, run: (t: ExecutionContext, transport: OperatorTransport, rig: Rig) => Promise<void>): void => {
    test(`${name}: ${title}`, async (t) => {
      await using rig = await Rig.start({ warmUpRounds: 0 });
      await run(t, open(rig), rig);
      t.is(await rig.trouble(), undefined);
    });
  };

  suite("Mesos 12.1: every query succeeds on an empty cluster", async (t, transport) => {
    t.is((await query(transport, Type.GET_HEALTH)).getHealth?.healthy, true);
    t.is((await query(transport, Type.GET_VERSION)).getVersion?.versionInfo?.version, "1.11.0");
    t.is((await query(transport, Type.GET_FLAGS)).type, Response_Type.GET_FLAGS);
    const { getMaster } = await query(transport, Type.GET_MASTER);
    t.regex(getMaster!.masterInfo!.pid!, /^master@127\.0\.0\.1:\d+$/);
    t.true(getMaster!.startTime! <= getMaster!.electedTime!);
    t.deepEqual((await query(transport, Type.GET_AGENTS)).getAgents?.agents, []);
    t.deepEqual((await query(transport, Type.GET_FRAMEWORKS)).getFrameworks?.frameworks, []);
    t.deepEqual((await query(transport, Type.GET_TASKS)).getTasks?.tasks, []);
    t.deepEqual((await query(transport, Type.GET_STATE)).getState?.getTasks?.tasks, []);
    t.deepEqual((await query(transport, Type.GET_ROLES)).getRoles?.roles, []);
    t.deepEqual((await query(transport, Type.GET_WEIGHTS)).getWeights?.weightInfos, []);
    t.deepEqual((await query(transport, Type.GET_EXECUTORS)).getExecutors?.executors, []);
    t.deepEqual((await query(transport, Type.GET_OPERATIONS)).getOperations?.operations, []);
    t.deepEqual((await query(transport, Type.GET_QUOTA)).getQuota?.status?.configs, []);
    t.deepEqual((await query(transport, Type.GET_MAINTENANCE_SCHEDULE)).getMaintenanceSchedule?.schedule?.windows, []);
    t.deepEqual((await query(transport, Type.GET_MAINTENANCE_STATUS)).getMaintenanceStatus?.status?.downMachines, []);
  });

  suite("Mesos 12.1: malformed, unknown and unsupported calls are rejected with the expected status and message", async (t, transport) => {
    const refusals = {
      "400 Failed to validate master::Call: Expecting 'type' to be present": {},
      "400 Failed to validate master::Call: Expecting 'get_metrics' to be present": { type: Type.GET_METRICS },
      "400 Failed to validate master::Call: Expecting 'mark_agent_gone' to be present": { type: Type.MARK_AGENT_GONE },
      "400 Failed to validate master::Call: Expecting 'type' to be present ": { type: 999 as Type },
      "501": { type: Type.UNKNOWN },
      "400 'reserve.resources' must not be empty or zero": {
        type: Type.RESERVE_RESOURCES,
        reserveResources: { agentId: { value: "a" }, resources: [], source: [] },
      },
      "400 role 'a' has no quota": { type: Type.REMOVE_QUOTA, removeQuota: { role: "a" } },
      "400 Unknown agent": { type: Type.DRAIN_AGENT, drainAgent: { agentId: { value: "a" } } },
      "400 List of machines is empty (machines)": { type: Type.START_MAINTENANCE, startMaintenance: { machines: [] } },
    };
    for (const [expected, call] of Object.entries(refusals)) t.is(statusLine(await transport.call(call)), expected.trim());
    t.regex(statusLine(await transport.call({ type: Type.READ_FILE, readFile: { path: "/master/log" } })), /^400 .*read_file\.offset/);
  });

  suite("Mesos 12.1: the current tasks, frameworks, agents and roles are reported", async (t, transport, rig) => {
    const all = await pair(rig, "web");
    await launch(all, "t1");
    const { agent, scheduler } = all;
    const { launchId } = agent.said("launch")[0]!;
    agent.update(launchId, 1, { state: TaskState.TASK_RUNNING, containerStatus: { containerId: { value: "c1" } } }, TaskState.TASK_RUNNING);
    await until(() => scheduler.updates.length > 0, "an update");
    const { getState } = await query(transport, Type.GET_STATE);
    const [one] = getState!.getTasks!.tasks;
    t.deepEqual(
      [one!.taskId!.value, one!.frameworkId!.value, one!.agentId!.value, stateName(one!.state)],
      ["t1", "web", agent.agentId, "TASK_RUNNING"],
    );
    t.is(one!.statuses[0]!.containerStatus!.containerId!.value, "c1");
    const [member] = getState!.getAgents!.agents;
    t.deepEqual([member!.agentInfo!.id!.value, member!.active, member!.deactivated, member!.version], [agent.agentId, true, false, "1.11.0"]);
    const cpus = (resources: typeof member.totalResources) => resources.find(({ name: what }) => what === "cpus")?.scalar?.value;
    t.deepEqual([cpus(member!.totalResources), cpus(member!.allocatedResources)], [8, 0.1]);
    const [framework] = getState!.getFrameworks!.frameworks;
    t.deepEqual([framework!.frameworkInfo!.id!.value, framework!.active, framework!.connected, framework!.recovered], ["web", true, true, false]);
    t.is(cpus(framework!.allocatedResources), 0.1);
    const { roles } = (await query(transport, Type.GET_ROLES)).getRoles!;
    t.deepEqual(
      roles.map((role) => [role.name, role.weight, role.frameworks[0]?.value]),
      [["*", 1, "web"]],
    );
    const metrics = new Map(
      (await transport.call({ type: Type.GET_METRICS, getMetrics: {} })).response!.getMetrics!.metrics.map((each) => [each.name, each.value]),
    );
    const shown = [
      "master/elected",
      "master/tasks_running",
      "master/slaves_active",
      "master/frameworks_active",
      "master/cpus_total",
      "master/cpus_used",
    ];
    t.deepEqual(
      shown.map((metric) => metrics.get(metric)),
      [1, 1, 1, 1, 8, 0.1],
    );
  });

  suite("Mesos 12.1: files can be listed and read in ranges, and the logging level can be raised", async (t, transport, rig) => {
    const directory = mkdtempSync(join(tmpdir(), "operator-"));
    writeFileSync(join(directory, "log"), "one two");
    rig.files.attach("/master", directory);
    const { listFiles } = (await transport.call({ type: Type.LIST_FILES, listFiles: { path: "/master" } })).response!;
    t.deepEqual(
      listFiles!.fileInfos.map(({ path, size }) => [path, size]),
      [["/master/log", 7n]],
    );
    const read = (path: string, length?: bigint) => transport.call({ type: Type.READ_FILE, readFile: { path, offset: 4n, length } });
    const { readFile } = (await read("/master/log", 2n)).response!;
    t.deepEqual([readFile!.size, Buffer.from(readFile!.data!).toString()], [7n, "tw"]);
    t.regex(statusLine(await read("/master/none")), /^404 /);
    t.regex(statusLine(await read("/master")), /^400 /);
    t.is((await query(transport, Type.GET_LOGGING_LEVEL)).getLoggingLevel?.level, 0);
    const setLoggingLevel = { level: 1, duration: { nanoseconds: 60_000_000_000n } };
    t.is(statusLine(await transport.call({ type: Type.SET_LOGGING_LEVEL, setLoggingLevel })), "200");
    t.is((await query(transport, Type.GET_LOGGING_LEVEL)).getLoggingLevel?.level, 1);
    rmSync(directory, { recursive: true });
  });

  suite("Mesos 12.1: a command returns 200 once it has taken effect, and an invalid one is rejected as in Mesos", async (t, transport, rig) => {
    const { agent, scheduler } = await pair(rig, "web");
    const agentId = { value: agent.agentId };
    const weigh = (role: string, weight: number) => transport.call({ type: Type.UPDATE_WEIGHTS, updateWeights: { weightInfos: [{ role, weight }] } });
    t.is(statusLine(await weigh("ads", 2.5)), "200");
    t.deepEqual(
      (await query(transport, Type.GET_WEIGHTS)).getWeights?.weightInfos.map(({ role, weight }) => [role, weight]),
      [["ads", 2.5]],
    );
    t.is(
      statusLine(await weigh("ads", 0)),
      "400 Failed to validate update weights request JSON for role 'ads': Invalid weight '0': Weights must be positive",
    );
    t.regex(statusLine(await weigh("a//b", 1)), /^400 Failed to validate update weights request JSON: Invalid role 'a\/\/b': /);

    t.is(statusLine(await transport.call({ type: Type.REACTIVATE_AGENT, reactivateAgent: { agentId } })), "400 Agent is not deactivated");
    t.is(statusLine(await transport.call({ type: Type.DEACTIVATE_AGENT, deactivateAgent: { agentId } })), "200");
    const [member] = (await query(transport, Type.GET_AGENTS)).getAgents!.agents;
    t.deepEqual([member!.active, member!.deactivated], [false, true]);
    t.is(statusLine(await transport.call({ type: Type.REACTIVATE_AGENT, reactivateAgent: { agentId } })), "200");
    t.is(statusLine(await transport.call({ type: Type.DEACTIVATE_AGENT, deactivateAgent: { agentId: { value: "x" } } })), "400 Unknown agent");

    t.is(statusLine(await transport.call({ type: Type.MARK_AGENT_GONE, markAgentGone: { agentId: { value: "x" } } })), "404 Agent 'x' not found");
    for (const _ of ["first", "again"]) t.is(statusLine(await transport.call({ type: Type.MARK_AGENT_GONE, markAgentGone: { agentId } })), "200");
    t.deepEqual((await query(transport, Type.GET_AGENTS)).getAgents!.agents, []);

    const teardown = () => transport.call({ type: Type.TEARDOWN, teardown: { frameworkId: { value: "web" } } });
    t.is(statusLine(await teardown()), "200");
    t.is(statusLine(await teardown()), "400 No framework found with specified ID");
    await until(() => scheduler.ended, "the end of its stream");
    const { getFrameworks } = await query(transport, Type.GET_FRAMEWORKS);
    t.deepEqual([getFrameworks!.frameworks.length, getFrameworks!.completedFrameworks[0]!.frameworkInfo!.id!.value], [0, "web"]);
  });

  suite("Mesos 12.2: a subscriber receives SUBSCRIBED with the full state, a HEARTBEAT, and then each change", async (t, transport, rig) => {
    const before = await pair(rig, "before");
    const stream = transport.subscribe();
    await next(stream, Event_Type.HEARTBEAT);
    t.deepEqual(
      stream.events.items.map(({ type }) => type),
      [Event_Type.SUBSCRIBED, Event_Type.HEARTBEAT],
    );
    const { subscribed } = stream.events.items[0]!;
    t.is(subscribed!.heartbeatIntervalSeconds, 15);
    t.is(subscribed!.getState!.getAgents!.agents[0]!.agentInfo!.id!.value, before.agent.agentId);

    const agent = new RawAgent(rig, "late");
    agent.greet();
    await agent.confirmed();
    new RawScheduler(rig, "after").subscribe();
    await next(stream, Event_Type.AGENT_ADDED, ({ agentAdded }) => agentAdded!.agent!.agentInfo!.id!.value === agent.agentId);
    await next(stream, Event_Type.FRAMEWORK_ADDED, ({ frameworkAdded }) => frameworkAdded!.framework!.frameworkInfo!.id!.value === "after");
    await launch(before, "t1");
    await next(stream, Event_Type.TASK_ADDED, ({ taskAdded }) => taskAdded!.task!.taskId!.value === "t1");
    before.agent.update(before.agent.said("launch")[0]!.launchId, 1, { state: TaskState.TASK_RUNNING }, TaskState.TASK_RUNNING);
    const { taskUpdated } = await next(stream, Event_Type.TASK_UPDATED);
    t.deepEqual([taskUpdated!.frameworkId!.value, taskUpdated!.status!.taskId!.value, taskUpdated!.state], ["before", "t1", TaskState.TASK_RUNNING]);
    new RawScheduler(rig, "before").subscribe();
    await next(stream, Event_Type.FRAMEWORK_UPDATED);
    await transport.call({ type: Type.MARK_AGENT_GONE, markAgentGone: { agentId: { value: agent.agentId } } });
    await next(stream, Event_Type.AGENT_REMOVED);
    await transport.call({ type: Type.TEARDOWN, teardown: { frameworkId: { value: "after" } } });
    await next(stream, Event_Type.FRAMEWORK_REMOVED);

    const [fromEvents, fromSnapshot] = [new MesosSubscriber(), new MesosSubscriber()];
    for (const event of stream.events.items) fromEvents.receive(event);
    fromSnapshot.snapshot((await query(transport, Type.GET_STATE)).getState!);
    t.deepEqual(fromEvents.known, fromSnapshot.known);
    stream.leave();
    await until(() => rig.master.mesosOperator.subscribed === 0, "the end of the subscription");
  });
}
