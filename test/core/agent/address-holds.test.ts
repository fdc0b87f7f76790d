/** An agent keeps the ports and addresses of an ended instance from other services, until its end is acknowledged (28.1). */
import test from "ava";
import { Agent } from "../../../src/agent/agent.ts";
import { AgentReference } from "../../../src/agent/assembly/agent-reference.ts";
import { Provisioner } from "../../../src/agent/runs/provisioner.ts";
import { heldAddresses } from "../../../src/core/agent/address-holds.ts";
import { FIXED_PORTS_LABEL, holdIn, LAUNCH_FACTS_LABEL, launchFactsIn, PORT_HELD_LABEL } from "../../../src/core/model/network/address-holds.ts";
import { INSTANCE_LABEL, labelOf } from "../../../src/core/model/labels.ts";
import { OWNER_LABEL } from "../../../src/core/model/access/task-owner.ts";
import { ContainerInfo, NetworkInfo } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { AgentWorld, exited, launchId, type LaunchOptions, launchOrder, RUNNING } from "./agent-world.ts";

const ADDRESS = "10.208.0.7";
const PORT = "cpus:0.1;ports:[1000-1000]";

function instance(name: string, { owner = "ads", framework = "services", fixedPort = "", address = "" } = {}): LaunchOptions {
  const labels = Object.entries({ [INSTANCE_LABEL]: name, [OWNER_LABEL]: owner, [FIXED_PORTS_LABEL]: fixedPort });
  const container = ContainerInfo.fromPartial({ type: 2, networkInfos: [{ name: "cluster", ipAddresses: [{ ipAddress: address }] }] });
  const task = {
    taskId: { value: name },
    labels: { labels: labels.map(([key, value]) => ({ key, value })) },
    discovery: { visibility: 0 },
    container,
  };
  return { resources: PORT, framework: { id: { value: framework }, name: framework }, task };
}

/** Launch 1 has run with the port and the address, and has ended. */
function afterEnd(end: "exit" | "agent restart" | "reboot" = "exit", options: LaunchOptions = instance("shop_web.1")) {
  const world = AgentWorld.started();
  let link = world.confirmed();
  link.launch(1, options);
  const networks = [NetworkInfo.fromPartial({ name: "cluster", ipAddresses: [{ ipAddress: ADDRESS }] })];
  world.step({ kind: "networksJoined", runId: launchId(1), networks });
  world.run(1, RUNNING);
  link.acknowledge(world.update());
  if (end === "exit") world.run(1, exited(1));
  if (end === "reboot") world.boot = "boot-2";
  if (end !== "exit") {
    world.restart(end === "reboot" ? {} : { 1: exited(1) });
    link = world.link();
    link.lead(6);
    link.confirm();
  }
  const last = world.update();
  const outputs = world.take();
  return {
    outputs,
    world,
    last,
    acknowledge: () => link.acknowledge(last),
    starts: (next: LaunchOptions, number: number = 2): boolean => (link.launch(number, next), world.take().includes(`start ${number}`)),
    addressesHeldFrom: (next: LaunchOptions) => heldAddresses(world.machine.state, launchOrder(9, next).value),
  };
}

for (const end of ["exit", "agent restart", "reboot"] as const) {
  test(`the port and the address are held until the end is acknowledged: ${end}`, (t) => {
    const { last, starts, addressesHeldFrom, acknowledge } = afterEnd(end);
    const other = instance("blog_web.1", { owner: "bob" });
    t.deepEqual(holdIn(last.status), { owner: "ads", ports: [1000] });
    t.deepEqual([starts(other), addressesHeldFrom(other)], [false, [ADDRESS]]);
    acknowledge();
    t.deepEqual([starts(other, 3), addressesHeldFrom(other)], [true, []]);
  });
}

test("28.1: only the same service gets them, and a service of the same owner and group that names them", (t) => {
  const named = { fixedPort: "1000", address: ADDRESS };
  const cases = [
    [true, instance("shop_web.2")],
    [true, instance("shop_web_.run-1")],
    [true, instance("shop_web_.release-1")],
    [false, instance("shop_api_.run-1")],
    [false, instance("shop_web_.run-1", { owner: "bob" })],
    [true, instance("shop_api.1", named)],
    [true, instance("shop_api_.run-1", named)],
    [false, instance("shop_api.1")],
    [false, instance("blog_api.1", named)],
    [false, instance("shop_web.2", { owner: "bob", ...named })],
    [false, instance("shop_web.2", { framework: "other", ...named })],
    [false, { resources: "cpus:0.1;ports:[1000-1009]" }],
  ] as const;
  for (const [index, [gets, next]] of cases.entries()) {
    const { starts, addressesHeldFrom } = afterEnd();
    t.deepEqual([addressesHeldFrom(next).length === 0, starts(next)], [gets, gets], `case ${index}`);
  }
});

test("neither a plain task nor another framework's task with the label of an instance holds anything", (t) => {
  for (const options of [{ resources: PORT }, instance("blog_web.1", { framework: "other" })]) {
    const { last, starts } = afterEnd("exit", options);
    t.deepEqual([holdIn(last.status), starts(instance("shop_web.1"))], [undefined, true]);
  }
});

test("a container does not start with a held address, whether it requests it or its network ignores the exclusion", async (t) => {
  const requests = [];
  const join = async (_runId, [request]) => (requests.push(request), { namespace: "", networks: [{ name: "cluster", addresses: [ADDRESS] }] });
  const provisioner = new Provisioner({ isolation: new Set(), networks: { join } });
  for (const address of [ADDRESS, ""]) {
    const containerRequest = { command: {}, container: instance("blog_web.1", { address }).task.container, heldAddresses: () => [ADDRESS] };
    const joining = provisioner.joinNetworks({ spec: { runId: launchId(2), environment: {} }, containerRequest }, new AbortController().signal);
    await t.throwsAsync(joining, { code: "unavailable", message: /^the address 10.208.0.7 belonged to another service/ });
  }
  t.deepEqual(requests, [{ name: "cluster", ports: [], excluded: [ADDRESS] }]);
});

test("28.3: the drop for a held port has a label", (t) => {
  const { world, starts } = afterEnd();
  t.false(starts(instance("blog_web.1")));
  t.is(labelOf(world.machine.state.tasks.get(launchId(2)).updates[0].status, PORT_HELD_LABEL), "true");
});

test("28.1: a hold keeps neither the container, the image nor the sandbox, also if a restart interrupts their removal", (t) => {
  const needsSandbox = ({ machine: { state } }: AgentWorld): boolean => {
    const reference = new AgentReference();
    reference.agent = Object.create(Agent.prototype, { state: { value: state } });
    return reference.needsSandbox(launchId(1));
  };
  const { world, outputs, addressesHeldFrom } = afterEnd();
  t.true(outputs.includes("collect 1"));
  t.false(needsSandbox(world));
  world.restart({});
  t.deepEqual(
    world.take().filter((output) => /^(collect|start|cancel) /.test(output)),
    ["collect 1"],
  );
  t.deepEqual(addressesHeldFrom(instance("blog_web.1")), [ADDRESS]);

  const plain = afterEnd("exit", { resources: PORT });
  t.false(plain.outputs.includes("collect 1"));
  t.true(needsSandbox(plain.world));
});

test("28.2: the end repeats the facts of the launch, also after a reboot", (t) => {
  const [options, facts] = [instance("shop_web.1"), { stagedAt: 5, isRouted: false }];
  options.task.labels.labels.push({ key: LAUNCH_FACTS_LABEL, value: JSON.stringify(facts) });
  t.deepEqual(launchFactsIn(afterEnd("reboot", options).last.status), facts);
});
