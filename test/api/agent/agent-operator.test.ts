import test from "ava";
import { type AgentFacts, AgentOperator, type ExecutorOnAgent } from "../../../src/api/agent/agent-operator.ts";
import { Call_Type as CallType } from "../../../src/wire/gen/mesos/v1/agent/agent.ts";
import type { ContainerStatus } from "../../../src/wire/gen/mesos/v1/mesos.ts";

test("Mesos 13.2: GET_CONTAINERS lists the containers of a group's tasks when show_nested is set", async (t) => {
  const statusOf = (value: string): ContainerStatus => ({ containerId: { value, parent: { value: "pod" } }, networkInfos: [], executorPid: 7 });
  const task = (value: string): object => ({ category: "launched", task: { statuses: [{ containerStatus: statusOf(value) }], resources: [] } });
  const pod = { isAlive: true, framework: {}, info: {}, containerId: "pod", containerStatus: statusOf("b"), tasks: ["a", "b"].map(task) };
  const facts = { containers: () => [pod as unknown as ExecutorOnAgent], usage: async () => new Map() } as unknown as AgentFacts;
  const listContainers = async (showNested: boolean, info = {}): Promise<unknown> => {
    Object.assign(pod, { info });
    const call = { type: CallType.GET_CONTAINERS, getContainers: { showNested } };
    const outcome = await new AgentOperator(facts).call(call, new AbortController().signal);
    const { containers } = outcome.kind === "response" ? outcome.response.getContainers! : { containers: [] };
    return containers.map(({ containerId, containerStatus }) => [containerId, containerStatus?.executorPid]);
  };
  const own = [{ value: "pod" }, undefined];
  const parent = { value: "pod" };
  t.deepEqual(await listContainers(false), [own]);
  t.deepEqual(await listContainers(true), [own, [{ value: "a", parent }, 7], [{ value: "b", parent }, 7]]);
  t.deepEqual(await listContainers(true, { command: {} }), [own], "containers that a custom executor launches are not derived from its tasks");
});
