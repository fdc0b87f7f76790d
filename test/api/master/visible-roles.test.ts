/** A secured master shows a framework no role of another principal, in any view of an agent. */
import test from "ava";
import { MesosOperatorServiceService } from "../../../src/wire/gen/mesarch/v1/mesos_operator.ts";
import { OperatorServiceService } from "../../../src/wire/gen/mesarch/v1/operator.ts";
import { Call, Call_Type as CallType } from "../../../src/wire/gen/mesos/v1/master/master.ts";
import { TaskRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { TaskInfo, TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { RawAgent, task, until } from "../../hostile/rig.ts";
import { type ApiResult, type TestCaller, SecuredCluster } from "../../support/clusters/secured.ts";

const [OWN, FOREIGN] = ["framework/reserved", "other/reserved"];

let cluster: SecuredCluster;
test.before(async () => void (cluster = await SecuredCluster.start({ extraRows: [instanceRow()] })));
test.after.always(() => cluster?.[Symbol.asyncDispose]());

/** A task that the framework of "other" runs for the principal "framework". */
function instanceRow() {
  const launchId = "9".repeat(32);
  const labels = { labels: [{ key: "mesarch.owner", value: "framework" }] };
  const info = TaskInfo.fromPartial(task("instance", "a-other", { labels }));
  const states = { state: TaskState.TASK_RUNNING, latestState: TaskState.TASK_RUNNING };
  const record = TaskRecord.fromPartial({
    ...states,
    launchId,
    info,
    frameworkId: "f-other",
    agentId: "a-other",
    agentTerm: 1,
    generation: 1,
    role: "*",
  });
  return { table: "tasks", id: launchId, record };
}

/** Registers an agent with a reservation for each of the two roles. */
async function addAgent(name: string): Promise<void> {
  const agent = new RawAgent((await cluster.enrolled({ kind: "agent", principal: name })).at(cluster.leader), name);
  const resources = [OWN, FOREIGN].map((role) => ({ name: "cpus", type: 0, scalar: { value: 1 }, reservations: [{ type: 1, role }] }));
  agent.report = { info: { hostname: name, resources } as never };
  agent.greet();
  await agent.confirmed();
}

const rolesIn = (text: string): string[] => [OWN, FOREIGN].filter((role) => text.includes(role));

/** Subscribes to both event streams, and collects the raw bytes of each. */
function subscribe(person: TestCaller): { text: string }[] {
  const { events } = OperatorServiceService;
  const requests = [
    [events.path, events.requestSerialize({ snapshot: true })],
    [MesosOperatorServiceService.call.path, Buffer.from(Call.encode({ type: CallType.SUBSCRIBE }).finish())],
  ] as const;
  const asIs = (bytes: Buffer): Buffer => bytes;
  return requests.map(([path, request]) => {
    const received = { text: "" };
    const stream = person.at(cluster.leader).client().makeServerStreamRequest(path, asIs, asIs, request);
    stream.on("data", (bytes: Buffer) => (received.text += bytes.toString("latin1"))).on("error", () => {});
    return received;
  });
}

test.serial("events about a new agent", async (t) => {
  const streams = [...subscribe(cluster.caller("framework")), ...subscribe(cluster.caller("viewer"))];
  await until(() => streams.every(({ text }) => text.includes("t-framework")), "the snapshots");
  await addAgent("first-host");
  await until(() => streams.every(({ text }) => text.includes("first-host")), "the events");
  t.deepEqual(
    streams.map(({ text }) => rolesIn(text)),
    [[OWN], [OWN], [OWN, FOREIGN], [OWN, FOREIGN]],
  );
});

test.serial("the state and the lists of agents", async (t) => {
  await addAgent("second-host");
  const { leader } = cluster;
  const views: Record<string, (by: TestCaller) => Promise<ApiResult>> = {
    listAgents: (by) => by.operatorCall(leader, { $case: "listAgents", value: {} }),
  };
  for (const path of ["/slaves", "/state", "/state-summary", "/roles"]) views[path] = (by) => by.http(leader, "GET", path);
  for (const name of ["GET_STATE", "GET_AGENTS"] as const) {
    views[`${name} over gRPC`] = (by) => by.mesos(leader, { type: CallType[name] });
    views[`${name} over HTTP`] = (by) => by.mesosHttp(leader, { type: CallType[name] });
  }
  for (const [name, view] of Object.entries(views)) {
    const { text } = await view(cluster.caller("framework"));
    t.deepEqual(rolesIn(text), [OWN], name);
    t.notRegex(text, /"role":"other"/, `${name}: the role of allocated resources`);
    t.deepEqual(rolesIn((await view(cluster.caller("viewer"))).text), [OWN, FOREIGN], name);
  }
});

test.serial("a task whose framework is hidden from its owner is listed below no other framework", async (t) => {
  const get = async (path) => JSON.parse((await cluster.caller("framework").http(cluster.leader, "GET", path)).text);
  t.true((await get("/tasks")).tasks.some(({ id }) => id === "instance"));
  const taskIds = ({ frameworks }) => frameworks.flatMap(({ tasks }) => tasks.map(({ id }) => id));
  t.deepEqual(taskIds(await get("/state")), ["t-framework"]);
  t.deepEqual(taskIds(await get("/frameworks?framework_id=f-other")), []);
});
