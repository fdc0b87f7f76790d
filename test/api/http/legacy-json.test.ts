/** Checks that the JSON of the legacy endpoints matches that of Mesos, member by member. */
import test from "ava";
import { frameworkTrailingMembers } from "../../../src/api/http/legacy/cluster.ts";
import { object } from "../../../src/api/http/legacy/json.ts";
import { state } from "../../../src/api/http/legacy/master-state.ts";
import { task } from "../../../src/api/http/legacy/messages.ts";
import {
  Response_GetAgents_Agent as Agent,
  Response_GetExecutors_Executor as Executor,
  Response_GetFrameworks_Framework as Framework,
} from "../../../src/wire/gen/mesos/v1/master/master.ts";
import { ExecutorInfo_Type as ExecutorType, Task, Value_Type as ValueType } from "../../../src/wire/gen/mesos/v1/mesos.ts";

test("Mesos 14.3: an executor has its role, and has a command even if none was specified", (t) => {
  const cpus = { name: "cpus", type: ValueType.SCALAR, scalar: { value: 0.5 }, allocationInfo: { role: "web" } };
  const own = { executorId: { value: "pod" }, frameworkId: { value: "f" }, type: ExecutorType.DEFAULT };
  const [one, other] = [[cpus], []].map((resources) => Executor.create({ executorInfo: { ...own, resources }, agentId: { value: "s" } }));
  const { executors } = JSON.parse(object(frameworkTrailingMembers(Framework.create(), [one!, other!])));
  t.deepEqual(Object.entries(executors[0]), [
    ["executor_id", "pod"],
    ["name", ""],
    ["framework_id", "f"],
    ["command", { argv: [], uris: [] }],
    ["resources", { cpus: 0.5, gpus: 0, mem: 0, disk: 0 }],
    ["role", "web"],
    ["type", "DEFAULT"],
    ["slave_id", "s"],
  ]);
  t.false("role" in executors[1]);
});

test("Mesos 14.3: the labels of a task's network are a list, like all other labels", (t) => {
  const labels = { labels: [{ key: "team", value: "web" }] };
  const address = { ipAddress: "10.0.0.7" };
  const networkInfos = [{ name: "calico", labels, ipAddresses: [address], portMappings: [{ hostPort: 31000, containerPort: 80 }] }];
  const { statuses } = JSON.parse(task(Task.fromPartial({ statuses: [{ labels, containerStatus: { networkInfos } }] })));
  t.deepEqual(statuses[0].labels, labels.labels);
  t.deepEqual(statuses[0].container_status.network_infos, [
    {
      labels: labels.labels,
      ip_addresses: [{ protocol: "IPv4", ip_address: "10.0.0.7" }],
      name: "calico",
      port_mappings: [{ host_port: 31000, container_port: 80 }],
    },
  ]);
});

test("Mesos 14.3: /state omits the offers of an agent that registered while the response was written", async (t) => {
  const offers = ["old", "new"].map((value) => ({ id: { value: `of ${value}` }, agentId: { value } }));
  const queryRows = [
    { list: "agents", value: Agent.fromPartial({ agentInfo: { id: { value: "old" } } }) },
    { list: "frameworks", value: Framework.fromPartial({ offers }) },
  ];
  const facts = { version: {}, flags: [], master: () => ({}), metrics: () => [] };
  const rows = async () => [queryRows];
  let text = "";
  const parts = async (_headers: object, all: AsyncIterable<string>): Promise<void> => {
    for await (const part of all) text += part;
  };
  const exchange = { caller: {}, target: { query: new URLSearchParams() }, parts };
  await state(exchange as never, { mesosOperator: { facts, factsFor: () => facts, rows } } as never);
  const { slaves, frameworks } = JSON.parse(text);
  t.deepEqual([slaves.length, frameworks[0].offers.map(({ id }: { id: string }) => id)], [1, ["of old"]]);
});
