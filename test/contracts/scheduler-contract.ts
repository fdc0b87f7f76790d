/** The contract of the scheduler API, which every transport must satisfy. */
import { userInfo } from "node:os";
import type { ExecutionContext, TestFn } from "ava";
import { type FrameworkInfo, MasterInfo_Capability_Type, TaskState } from "../../src/wire/gen/mesos/v1/mesos.ts";
import { Call, Call_Type, Event_Type } from "../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { RawAgent, Rig, task, until } from "../hostile/rig.ts";
import { ended, next, subscribe, subscription } from "../support/api-framework.ts";
import type { SchedulerTransport } from "../support/scheduler-transports.ts";

/** `name` distinguishes the transports that are tested in one file. */
export function schedulerContract(test: TestFn, name: string, open: (rig: Rig) => SchedulerTransport | Promise<SchedulerTransport>): void {
  const suite = (title: string, run: (t: ExecutionContext, transport: SchedulerTransport, rig: Rig) => Promise<void>): void => {
    test(`${name}: ${title}`, async (t) => {
      await using rig = await Rig.start({ warmUpRounds: 0 });
      using transport = await open(rig);
      await run(t, transport, rig);
      t.is(await rig.trouble(), undefined);
    });
  };

  suite("Mesos 4.1: SUBSCRIBED comes first, then a HEARTBEAT, and MasterInfo has the master's address", async (t, transport, { http }) => {
    const { stream } = await subscribe(transport);
    await next(stream, Event_Type.HEARTBEAT);
    const [first, second] = stream.events.items;
    t.deepEqual([first!.type, second!.type], [Event_Type.SUBSCRIBED, Event_Type.HEARTBEAT]);
    const { heartbeatIntervalSeconds, masterInfo } = first!.subscribed!;
    t.is(heartbeatIntervalSeconds, 15);
    const { ip, port, hostname, address, pid, version } = masterInfo!;
    t.deepEqual([ip, port, hostname, pid, version], [127 + 2 ** 24, http, "127.0.0.1", `master@127.0.0.1:${http}`, "1.11.0"]);
    t.deepEqual([address!.hostname, address!.ip, address!.port], ["127.0.0.1", "127.0.0.1", http]);
    t.deepEqual(masterInfo!.capabilities, [{ type: MasterInfo_Capability_Type.AGENT_UPDATE }]);
  });

  suite("a task is launched on an offer, and its updates are delivered and acknowledged", async (t, transport, rig) => {
    const agent = new RawAgent(rig, "a");
    agent.greet();
    await agent.confirmed();
    const framework = await subscribe(transport);
    const offer = await framework.offer();
    t.deepEqual(await framework.launch(offer.id!.value!, [task("t", agent.agentId)]), { code: 202, message: "" });
    await until(() => agent.said("launch").length === 1, "the launch");
    const [launch] = agent.said("launch");
    agent.update(launch!.launchId, 1, { taskId: { value: "t" }, state: TaskState.TASK_RUNNING }, TaskState.TASK_RUNNING);
    t.is((await framework.acknowledge(await framework.update(TaskState.TASK_RUNNING))).code, 202);
    await agent.caughtUp();
    t.is(agent.acknowledged(launch!.launchId), 1);
    t.is((await framework.call({ type: Call_Type.KILL, kill: { taskId: { value: "t" } } })).code, 202);
    await until(() => agent.said("kill").length === 1, "the kill");
  });

  suite("Mesos 4.5: calls from an unknown or unsubscribed framework, or with a missing or wrong stream id, are rejected", async (t, transport) => {
    const framework = await subscribe(transport);
    const revive = { type: Call_Type.REVIVE };
    const { stream, id } = framework;
    t.deepEqual(await framework.call({ ...revive, frameworkId: { value: "x" } }), { code: 400, message: "Framework cannot be found" });
    t.is((await transport.call(Call.fromPartial({ ...revive, frameworkId: { value: id } }), undefined)).code, 400);
    t.is((await framework.call(revive, "5d1f0ad2-0000-4000-8000-000000000000")).code, 400);
    t.is((await framework.call(revive)).code, 202);
    t.deepEqual(await framework.call({}), { code: 400, message: "Failed to validate scheduler::Call: Expecting 'type' to be present" });
    t.deepEqual(await framework.call({ type: Call_Type.KILL }), {
      code: 400,
      message: "Failed to validate scheduler::Call: Expecting 'kill' to be present",
    });
    t.is((await framework.call({ type: Call_Type.UNKNOWN })).code, 501);
    stream.leave();
    let reply = await framework.call(revive);
    while (reply.code === 202) reply = await framework.call(revive);
    t.deepEqual(reply, { code: 403, message: "Framework is not subscribed" });
  });

  suite("Mesos 4.3: a new subscription takes over; the older stream receives an ERROR and ends", async (t, transport) => {
    const first = await subscribe(transport, { id: { value: "f" } });
    const second = await subscribe(transport, { id: { value: "f" } });
    await ended(first.stream);
    const { error } = await next(first.stream, Event_Type.ERROR);
    t.is(error!.message, "Framework failed over");
    t.is((await second.call({ type: Call_Type.REVIVE }, first.stream.id)).code, 400);
    t.is((await second.call({ type: Call_Type.REVIVE })).code, 202);
  });

  suite("Mesos 4.2: a malformed SUBSCRIBE is rejected; a disallowed one receives an ERROR and its stream ends", async (t, transport) => {
    const refused = async (info: Partial<FrameworkInfo>, more: object = {}): Promise<string> => {
      const stream = transport.subscribe({ ...subscription(info), ...more });
      await ended(stream);
      if (stream.refusal?.code === 400) return stream.refusal.message;
      return (await next(stream, Event_Type.ERROR)).error!.message!;
    };
    t.regex(await refused({ id: { value: "a" } }, { frameworkId: { value: "b" } }), /'framework_id' differs from 'subscribe.framework_info.id'/);
    t.regex(await refused({}, { subscribe: undefined }), /'subscribe'/);
    t.regex(await refused({ roles: ["a", "a"] }), /role 'a' appears twice/);
    t.regex(await refused({ failoverTimeout: -1 }), /failover_timeout/);
  });

  suite("Mesos 5: TEARDOWN removes the framework permanently, and ends its stream after the reply", async (t, transport) => {
    const framework = await subscribe(transport);
    t.deepEqual(await framework.call({ type: Call_Type.TEARDOWN }), { code: 202, message: "" });
    await ended(framework.stream);
    const again = transport.subscribe(subscription({ id: { value: framework.id } }));
    t.is((await next(again, Event_Type.ERROR)).error!.message, "Framework has been removed");
  });

  suite("Mesos 5: UPDATE_FRAMEWORK sets offer constraints, which apply to later offers", async (t, transport, rig) => {
    const agent = new RawAgent(rig, "a");
    agent.greet();
    await agent.confirmed();
    const framework = await subscribe(transport);
    const offer = await framework.offer();
    const frameworkInfo = { id: { value: framework.id }, user: userInfo().username, name: "renamed", capabilities: [{ type: 6 }], roles: ["*"] };
    const update = (predicate: object) => {
      const groups = [{ attributeConstraints: [{ selector: { attributeName: "rack" }, predicate }] }];
      return framework.call({
        type: Call_Type.UPDATE_FRAMEWORK,
        updateFramework: { frameworkInfo, offerConstraints: { roleConstraints: { "*": { groups } } } },
      });
    };
    t.is((await update({ textMatches: { regex: "r[" } })).code, 400);
    t.deepEqual(await update({ textMatches: { regex: "r[0-9]+" } }), { code: 200, message: "" });
    await framework.call({ type: Call_Type.DECLINE, decline: { offerIds: [offer.id] } });
    await framework.call({ type: Call_Type.REVIVE });
    t.deepEqual(await update({ textNotMatches: { regex: "r[0-9]+" } }), { code: 200, message: "" });
    await framework.call({ type: Call_Type.REVIVE });
    await next(framework.stream, Event_Type.OFFERS, ({ offers }) => offers!.offers[0]!.id!.value !== offer.id!.value);
    t.is(framework.stream.events.items.filter(({ type }) => type === Event_Type.OFFERS).length, 2);
  });

  suite("S4, S11: every form of declining an offer is accepted, and so are calls that have no effect", async (t, transport, rig) => {
    const agent = new RawAgent(rig, "a");
    agent.greet();
    await agent.confirmed();
    const framework = await subscribe(transport);
    const offer = await framework.offer();
    for (const call of [
      {
        type: Call_Type.ACCEPT,
        accept: { offerIds: [offer.id], operations: [{ type: 1, launch: { taskInfos: [] } }], filters: { refuseSeconds: 0 } },
      },
      { type: Call_Type.DECLINE, decline: { offerIds: [], filters: {} } },
      { type: Call_Type.DECLINE, decline: { offerIds: [offer.id, offer.id] } },
      { type: Call_Type.RECONCILE, reconcile: { tasks: [] } },
      { type: Call_Type.REQUEST, request: { requests: [] } },
      { type: Call_Type.SUPPRESS },
      { type: Call_Type.REVIVE },
      { type: Call_Type.REVIVE, revive: { roles: ["*"] } },
    ]) {
      t.deepEqual(await framework.call(call), { code: 202, message: "" }, JSON.stringify(call));
    }
    const { user, name, capabilities } = { user: userInfo().username, name: "other", capabilities: [{ type: 6 }] };
    const frameworkInfo = { id: { value: framework.id }, user, name, capabilities, roles: ["*"] };
    t.deepEqual(await framework.call({ type: Call_Type.UPDATE_FRAMEWORK, updateFramework: { frameworkInfo } }), { code: 200, message: "" });
    await next(framework.stream, Event_Type.OFFERS, ({ offers }) => offers!.offers[0]!.id!.value !== offer.id!.value);
  });
}
