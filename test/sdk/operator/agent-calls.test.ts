import test from "ava";
import { openAgentDoor } from "../../../src/api/grpc/agent-operator-door.ts";
import { OperatorClient } from "../../../src/sdk/index.ts";
import { Tasks } from "../../../src/wire/gen/mesarch/v1/operator.ts";
import { FakeMaster } from "../../support/fakes/fake-master.ts";

/** Without `tasks`, the agent is like a release that lacks these calls. */
async function clientOf(t, tasks?) {
  const agent = await openAgentDoor({ host: "127.0.0.1", port: 0, logs: {}, tasks, drills: undefined });
  const master = await FakeMaster.start("m1");
  master.lead(5);
  const view = { record: { launchId: "l1", info: { taskId: { value: "web" } } }, agentAddress: `127.0.0.1:${agent.port}` };
  master.onOperator = () => ({ $case: "tasks", value: Tasks.fromPartial({ tasks: [view] }) });
  const operator = new OperatorClient({ masters: master.address, timeoutMs: 60_000 });
  t.teardown(async () => {
    operator.close();
    await Promise.all([master[Symbol.asyncDispose](), agent[Symbol.asyncDispose]()]);
  });
  return { operator, agent };
}

test("a signal whose reply is lost is not sent again, and is reported as uncertain", async (t) => {
  const requests: object[] = [];
  const { operator, agent } = await clientOf(t, {
    signal: (request) => {
      requests.push(request);
      void agent[Symbol.asyncDispose]();
      return new Promise(() => {});
    },
  });
  const error = await t.throwsAsync(operator.signalTask("web", "SIGUSR1"), { code: "unavailable" });
  t.regex(error.remedy, /may have been delivered/);
  t.is(requests.length, 1);
  t.like(requests[0], { launchId: "l1", signal: 10, group: false });
});
