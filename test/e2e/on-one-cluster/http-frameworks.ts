/** Frameworks that reach masters by their HTTP API only. */
import assert from "node:assert/strict";
import test from "ava";
import { commandTask, connectScheduler, type SchedulerSession } from "../../../src/sdk/index.ts";
import { TaskState } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { Call_Type } from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { task } from "../../hostile/rig.ts";
import { ended, subscribe, subscription } from "../../support/api-framework.ts";
import { nextEvent } from "../../support/fakes/fake-session.ts";
import { overHttp } from "../../support/scheduler-transports.ts";
import { TcpProxy } from "../../support/fakes/tcp-proxy.ts";
import { httpPorts } from "./cluster.ts";
import { throughDeaths } from "./deaths.ts";

async function reaches(session: SchedulerSession, state: TaskState): Promise<void> {
  for (;;) {
    const { status } = await nextEvent(session, "update");
    await session.acknowledge(status);
    if (status.state === state) return;
  }
}

test.serial(
  "a Mesos framework and an SDK framework, each given one HTTP address, survive a leader failure",
  throughDeaths(async function* (cluster) {
    assert.deepEqual(
      (await cluster.operator.masters()).map(({ httpAddress }) => httpAddress).sort(),
      httpPorts.map((port) => `127.0.0.1:${port}`).sort(),
    );
    const leader = await cluster.leader();
    const [first, second] = cluster.masters[0] === leader ? httpPorts : httpPorts.toReversed();

    using standby = overHttp(second!, "application/json");
    const redirected = standby.subscribe(subscription());
    await ended(redirected);
    assert.partialDeepStrictEqual(redirected.refusal, { code: 307, location: `//127.0.0.1:${first}/api/v1/scheduler` });

    await using session = await connectScheduler({ masters: `http://127.0.0.1:${first}`, framework: { name: "of the SDK" } });
    const { offers } = await nextEvent(session, "offers");
    await session.launch(offers[0]!, [commandTask({ id: "t", command: "sleep 1000" })]);
    // Other tests need offers, too.
    await session.suppress();
    await reaches(session, TaskState.TASK_RUNNING);

    await using address = await TcpProxy.start(first!);
    using transport = overHttp(address.port, "application/json");
    const before = await subscribe(transport, { failoverTimeout: 3_600 });
    const offer = await before.offer();
    await before.call({ type: Call_Type.SUPPRESS });
    await before.launch(offer.id!.value!, [task("t", offer.agentId!.value!, { command: { value: "sleep 1000" } })]);
    await before.update(TaskState.TASK_RUNNING);

    yield "the leader is dead";
    await ended(before.stream);
    // The standby may briefly keep redirecting clients to the dead leader.
    await cluster.leader();
    address.leadTo(second!);
    const after = await subscribe(transport, { id: { value: before.id } });
    const acknowledging = after.acknowledgeAll();
    await after.call({ type: Call_Type.RECONCILE, reconcile: { tasks: [] } });
    assert.equal((await after.update(TaskState.TASK_RUNNING)).taskId!.value, "t");
    await after.call({ type: Call_Type.KILL, kill: { taskId: { value: "t" } } });
    await after.update(TaskState.TASK_KILLED);
    assert.equal((await after.call({ type: Call_Type.TEARDOWN })).code, 202);
    await acknowledging;

    const { from, to } = await nextEvent(session, "leaderChanged");
    assert.ok(to.epoch.revision > from.epoch.revision);
    await session.kill("t");
    await reaches(session, TaskState.TASK_KILLED);
    await session.teardown();
  }),
);
