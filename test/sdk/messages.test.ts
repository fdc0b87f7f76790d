/** Incomplete messages are completed; arguments that cannot be are refused with the name of the field. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import test from "ava";
import * as sdk from "../../src/sdk/index.ts";
import { completeMessage } from "../../src/sdk/messages.ts";
import { fieldsOf, isMessage } from "../../src/wire/json/schema.ts";
import { Call as ExecutorCall } from "../../src/wire/gen/mesos/v1/executor/executor.ts";
import { TaskInfo } from "../../src/wire/gen/mesos/v1/mesos.ts";
import { FakeMaster } from "../support/fakes/fake-master.ts";
import { connect, isKind, offer } from "../support/fakes/fake-session.ts";

/** Bypasses the types, as a JavaScript program does. */
const untyped = (value?: unknown): never => value as never;

/** A message in which every nested message is present, and no scalar or list of scalars is. */
function skeleton(type: string, depth: number): object {
  const nested = fieldsOf(type).filter((field) => isMessage(field.type) && depth > 0);
  return Object.fromEntries(
    nested.map(({ key, label, type: inner }) => {
      const one = skeleton(inner, depth - 1);
      return [key, label === "repeated" ? [one] : label === "map" ? { key: one } : one];
    }),
  );
}

test("a task can be encoded at whatever depth its fields end", (t) => {
  for (let depth = 0; depth < 10; depth++) {
    const task = completeMessage<TaskInfo>("mesos.v1.TaskInfo", skeleton("mesos.v1.TaskInfo", depth), "");
    t.is(TaskInfo.decode(TaskInfo.encode(task).finish()).resources.length, Math.min(depth, 1));
  }
});

test("a hand-written task is launched with protobuf's defaults", async (t) => {
  await using master = await FakeMaster.start("m1");
  master.lead(5);
  await using session = await connect([master]);
  const executor = { executorId: { value: "hello" }, command: { value: "node hello-executor.ts" }, resources: [] };
  const ports = { name: "ports", ranges: { range: [{ begin: untyped(80), end: untyped("81") }] } };
  await session.launch(untyped(offer("o1")), [{ name: "t", taskId: { value: "t" }, executor, resources: [ports], labels: untyped(null) }]);
  const { call } = await master.calls.next(isKind("ACCEPT"));
  t.like(call.accept!.operations[0]!.launch!.taskInfos[0], {
    agentId: { value: "a1" },
    executor: { command: { value: "node hello-executor.ts", uris: [], arguments: [] } },
    resources: [{ ranges: { range: [{ begin: 80n, end: 81n }] } }],
  });
});

test("session calls reject an unusable argument by name, and the session continues", async (t) => {
  await using master = await FakeMaster.start("m1");
  master.lead(5);
  await using session = await connect([master]);
  const cyclic: Record<string, unknown> = { value: "c" };
  cyclic["parent"] = cyclic;
  t.throws(() => completeMessage("mesos.v1.ContainerID", cyclic, "id"), { code: "invalid", message: /nested at most/ });
  const calls: [Promise<void>, RegExp][] = [
    [session.launch(untyped(), []), /^offer is missing/],
    [session.launch("o", untyped()), /^tasks is missing/],
    [session.launch("o", [untyped()]), /^tasks\[0\] is missing/],
    [session.launch("o", [{ taskId: untyped("t") }]), /taskInfos\[0\]\.taskId must be an object/],
    [session.launch("o", [{ executor: { command: { arguments: [untyped()] } } }]), /executor\.command\.arguments\[0\] is missing/],
    [session.launch("o", [{ container: { type: untyped("MESOS") } }]), /container\.type must be the number of/],
    [session.launch("o", [{ healthCheck: { tcp: { port: -1 } } }]), /tcp\.port must be an integer/],
    [session.launchGroup("o", {}), /^group\.taskGroup\.tasks is missing/],
    [session.accept("o", untyped()), /^operations is missing/],
    [session.accept("o", [untyped()]), /operations\[0\] is missing/],
    [session.decline([untyped()]), /^offer is missing/],
    [session.kill("t", { graceMs: NaN }), /^graceMs/],
    [session.kill("t", { signal: untyped(new AbortController()) }), /^signal must be an AbortSignal/],
    [session.acknowledge(untyped()), /^status is missing/],
    [session.reconcile([untyped("t")]), /^tasks\[0\]\.taskId is missing/],
    [session.revive([untyped()]), /^roles\[0\] is missing/],
    [session.suppress(untyped(null)), /^roles is missing/],
    [session.update(untyped()), /^changes is missing/],
    [session.update({ offerConstraints: { web: [[untyped({ equals: "a" })]] } }), /^offerConstraints\.web\[0\]\[0\]\.attribute/],
    [session.message("a", "e", untyped("text")), /^message\.data must be a Uint8Array/],
  ];
  await Promise.all(calls.map(([call, message]) => t.throwsAsync(call, { instanceOf: sdk.MesarchError, code: "invalid", message })));
  await session.kill("t");
  t.is((await master.calls.next(isKind("KILL"))).call.kill?.taskId?.value, "t");
});

test("constructors, builders and operator calls name an unusable argument", async (t) => {
  await using master = await FakeMaster.start("m1");
  master.lead(5);
  const masters = master.address;
  using operator = new sdk.OperatorClient({ masters });
  const calls: [() => unknown, RegExp][] = [
    [() => sdk.connectScheduler(untyped()), /^options is missing/],
    [() => sdk.connectScheduler({ masters: untyped(), framework: { name: "f" } }), /^masters is missing/],
    [() => sdk.connectScheduler({ masters, framework: untyped() }), /^framework is missing/],
    [() => sdk.connectScheduler({ masters, framework: { name: "f", roles: [untyped()] } }), /^framework\.roles\[0\] is missing/],
    [() => new sdk.OperatorClient({ masters: untyped() }), /^masters is missing/],
    [() => new sdk.LeaderTracker(untyped()), /^options is missing/],
    [() => sdk.parseMasters([untyped()]), /^masters\[0\] is missing/],
    [() => sdk.commandTask(untyped()), /^options is missing/],
    [() => sdk.commandTask({ command: ["echo", untyped()] }), /^command\.arguments\[1\] is missing/],
    [() => sdk.commandTask({ command: "true", uris: [untyped()] }), /^command\.uris\[0\] is missing/],
    [() => sdk.executorTask(untyped({})), /^executor is missing/],
    [() => sdk.executorTask({ executor: { id: "e" } }), /^executor\.command is missing/],
    [() => sdk.taskGroup({ tasks: [] }), /^tasks is empty/],
    [() => sdk.fits(untyped(), {}), /^offer is missing/],
    [() => sdk.fits(untyped({}), untyped()), /^task is missing/],
    [() => sdk.amounts(untyped()), /^offer is missing/],
    [() => sdk.exitStatus(untyped()), /^status is missing/],
    [() => operator.call(untyped()), /^request is missing/],
    [() => operator.call(untyped({ $case: "nothing" })), /^request\.\$case must be/],
    [() => operator.tasks({ limit: NaN }), /^limit/],
    [() => operator.createToken(untyped({ kind: "viewer" }), 60_000), /^grant\.principal is missing/],
    [() => operator.revokePrincipal(untyped()), /^principal is missing/],
    [() => operator.setWeight("web", untyped()), /^weight/],
    [() => operator.setAgentActive("a", untyped()), /^active is missing/],
    [() => operator.status(untyped(null)), /^options is missing/],
    [() => operator.crashAgent(untyped()), /^address is missing/],
  ];
  for (const [call, message] of calls) await t.throwsAsync(async () => call(), { instanceOf: sdk.MesarchError, code: "invalid", message });
  master.onOperator = () => ({ $case: "tasks", value: { tasks: [], truncated: false } });
  await operator.call(untyped({ $case: "dumpRegistry", value: {} }));
  t.like(master.operatorRequests.at(-1), { call: { value: { kinds: [], after: "", limit: 0 } } });
});

test("an executor's update is completed, and an unusable one is refused by name", async (t) => {
  const received = Promise.withResolvers<sdk.TaskStatus | undefined>();
  await using agent = createServer((request, response) => {
    buffer(request).then((body) => {
      const { update } = ExecutorCall.decode(body);
      if (update === undefined) return;
      response.writeHead(202).end();
      received.resolve(update.status);
    }, received.reject);
  });
  await once(agent.listen(0, "127.0.0.1"), "listening");
  const endpoint = `127.0.0.1:${(agent.address() as AddressInfo).port}`;
  await using executor = new sdk.ExecutorSession({ MESOS_AGENT_ENDPOINT: endpoint, MESOS_FRAMEWORK_ID: "f", MESOS_EXECUTOR_ID: "e" });
  const running = sdk.TaskState.TASK_RUNNING;
  await t.throwsAsync(executor.update(untyped(), running), { code: "invalid", message: /^task is missing/ });
  await t.throwsAsync(executor.update("t", untyped()), { code: "invalid", message: /^state is missing/ });
  await t.throwsAsync(executor.update("t", running, { data: untyped("text") }), { code: "invalid", message: /^data must be a Uint8Array/ });
  await t.throwsAsync(executor.message(untyped()), { code: "invalid", message: /^data is missing/ });
  void executor.update("t", running, { labels: untyped({}) });
  t.like(await received.promise, { taskId: { value: "t" }, state: running, labels: { labels: [] } });
});
