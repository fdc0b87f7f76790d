/** Traffic of broken and hostile clients, under any identity. Each program resolves when the master has processed all of its input. */
import * as fc from "fast-check";
import { AgentBatch } from "../../src/wire/gen/mesarch/v1/agents.ts";
import { TaskState } from "../../src/wire/gen/mesos/v1/mesos.ts";
import { Call_Type } from "../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { accept, RawAgent, RawScheduler, task, until, type Way } from "./rig.ts";
import { OLDEST_PEER_RELEASE } from "../../src/core/model/releases.ts";

/** Sends corrupted, truncated and random scheduler calls. */
export async function garbledCalls(way: Way): Promise<void> {
  const scheduler = new RawScheduler(way, "garbled");
  const valid = [
    scheduler.encode({
      type: Call_Type.SUBSCRIBE,
      subscribe: { frameworkInfo: { user: "u", name: "n", roles: ["a", "b"] }, suppressedRoles: ["a"] },
    }),
    scheduler.encode(accept(["1-2-x-O1"], [task("t", "a", { limits: { cpus: { value: 2 } } })])),
    scheduler.encode({ type: Call_Type.ACKNOWLEDGE, acknowledge: { agentId: { value: "a" }, taskId: { value: "t" }, uuid: Buffer.alloc(16) } }),
    scheduler.encode({ type: Call_Type.RECONCILE, reconcile: { tasks: [{ taskId: { value: "t" } }] } }),
    scheduler.encode({ type: Call_Type.KILL, kill: { taskId: { value: "t" }, killPolicy: { gracePeriod: { nanoseconds: 5n } } } }),
  ];
  const bytes = fc.oneof(
    fc.uint8Array({ maxLength: 300 }),
    fc.tuple(fc.nat(valid.length - 1), fc.nat(10_000)).map(([which, cut]) => valid[which]!.subarray(0, cut % valid[which]!.length)),
    fc.tuple(fc.nat(valid.length - 1), fc.array(fc.tuple(fc.nat(10_000), fc.nat(255)), { minLength: 1, maxLength: 6 })).map(([which, flips]) => {
      const out = Uint8Array.from(valid[which]!);
      for (const [at, value] of flips) out[at % out.length] = value;
      return out;
    }),
  );
  const open: RawScheduler[] = [];
  for (const sample of await fc.sample(bytes, { numRuns: 200, seed: 42 })) {
    const hostile = new RawScheduler(way, "hostile");
    if (sample.length % 2 === 0) hostile.subscribe();
    hostile.raw(sample);
    if (sample.length % 3 === 0) hostile.close();
    else open.push(hostile);
    if (open.length > 20) await drainCalls(open.shift()!);
  }
  for (const hostile of open) await drainCalls(hostile);
  scheduler.close();
}

async function drainCalls(scheduler: RawScheduler): Promise<void> {
  await scheduler.caughtUp();
  scheduler.close();
}

export async function nestedGroups(way: Way): Promise<void> {
  for (const depth of [100, 20_000, 1_000_000]) {
    const hostile = new RawScheduler(way, "deep");
    hostile.raw(Buffer.alloc(depth, 0x7b)); // start of group 15, over and over
    const closed = new RawScheduler(way, "deep");
    closed.raw(Buffer.concat([Buffer.alloc(depth, 0x7b), Buffer.alloc(depth, 0x7c)]));
    await hostile.caughtUp();
    await closed.caughtUp();
  }
}

/** Floods the master with empty calls. Resolves to the stream after it has ended. */
export async function emptyCalls(way: Way): Promise<RawScheduler> {
  const hostile = new RawScheduler(way, "tiny");
  hostile.subscribe();
  await until(() => hostile.subscribed || hostile.ended || hostile.items.length > 0, "a response to SUBSCRIBE");
  // Field 1, length 0, repeated: eight million calls in sixteen megabytes.
  const tiny = Buffer.alloc(16 * 1024 * 1024);
  for (let at = 0; at < tiny.length; at += 2) tiny[at] = 0x0a;
  hostile.raw(tiny);
  await until(() => hostile.ended, "the end of the stream");
  return hostile;
}

/** Like `garbledCalls`, for agent messages. */
export async function garbledReports(way: Way): Promise<void> {
  const scalar = (name: string, value: number) => ({ name, type: 0, scalar: { value } });
  const message = (body: object) => AgentBatch.encode(AgentBatch.fromPartial({ messages: [{ session: 7, body }] } as never)).finish();
  const valid = [
    message({ $case: "greeting", value: { protocol: 1, agentId: "a", incarnation: { starts: 1, nonce: "n" }, address: "x:1" } }),
    message({
      $case: "report",
      value: {
        agentId: "a",
        incarnation: { starts: 1, nonce: "n" },
        info: { hostname: "h", resources: [scalar("cpus", 1)] },
        registrationNonce: "n",
        version: OLDEST_PEER_RELEASE,
        listed: true,
        held: [{ launchId: "0".repeat(32), frameworkId: "f", taskId: "t" }],
      },
    }),
    message({
      $case: "update",
      value: {
        launchId: "0".repeat(32),
        seq: 1,
        status: { taskId: { value: "t" }, state: TaskState.TASK_RUNNING, uuid: Buffer.alloc(16) },
        latestState: TaskState.TASK_RUNNING,
      },
    }),
    message({ $case: "forgotten", value: { launchIds: ["0".repeat(32)] } }),
    message({ $case: "epochRefused", value: { storedEpoch: { generation: 9, revision: 9 }, reason: "r" } }),
  ];
  const bytes = fc.oneof(
    fc.uint8Array({ maxLength: 300 }),
    fc
      .tuple(fc.nat(valid.length - 1), fc.array(fc.tuple(fc.nat(10_000), fc.nat(255)), { maxLength: 6 }), fc.nat(10_000))
      .map(([which, flips, cut]) => {
        const out = Uint8Array.from(valid[which]!);
        for (const [at, value] of flips) out[at % out.length] = value;
        return cut % 3 === 0 ? out.subarray(0, cut % out.length) : out;
      }),
  );
  const open: RawAgent[] = [];
  for (const sample of await fc.sample(bytes, { numRuns: 200, seed: 43 })) {
    const hostile = new RawAgent(way, `h${open.length}`);
    hostile.greet();
    hostile.raw(sample);
    if (sample.length % 3 === 0) hostile.close();
    else open.push(hostile);
    if (open.length > 20) await drainReports(open.shift()!);
  }
  for (const hostile of open) await drainReports(hostile);
}

/** A second greeting ends the stream, unless an earlier message already did. */
async function drainReports(agent: RawAgent): Promise<void> {
  agent.greet();
  await until(() => agent.ended, "the end of a stream");
}

export async function greetingFlood(way: Way): Promise<void> {
  const hostile = new RawAgent(way, "greeter");
  hostile.automatic = false;
  const greeting = AgentBatch.encode(
    AgentBatch.fromPartial({
      messages: Array.from({ length: 20_000 }, () => ({ session: 0, body: { $case: "greeting", value: { protocol: 1 } } })),
    } as never),
  ).finish();
  for (let i = 0; i < 10; i += 1) hostile.raw(greeting);
  await until(() => hostile.ended, "the end of its stream");
}
