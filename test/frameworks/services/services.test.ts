/** The shell around the machine, with a store in memory and a session that records its calls. */
import { EventEmitter, on } from "node:events";
import { setImmediate } from "node:timers/promises";
import test, { type ExecutionContext } from "ava";
import { features } from "../../../src/frameworks/services/assembly/features.ts";
import { NetworkState } from "../../../src/frameworks/services/features/isolation/machine/network-state.ts";
import { policyFeedOf } from "../../../src/frameworks/services/features/isolation/policy-feed.ts";
import { Services } from "../../../src/frameworks/services/services.ts";
import {
  type Clock,
  MemoryStore,
  MesarchError,
  scalarResource,
  type SchedulerEvent,
  type SchedulerSession,
  TaskState,
} from "../../../src/sdk/index.ts";
import { eventually } from "../../support/time/eventually.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { definitions } from "./definitions.ts";

const OWNER = { owner: { principal: "" } };
const web = (fields: object = {}): ReturnType<typeof definitions> => definitions({ id: "web", cmd: "serve", ports: [], ...fields });

class GatedStore extends MemoryStore {
  gate: Promise<void> | undefined;
  waiting = 0;

  override async write(...args: Parameters<MemoryStore["write"]>): Promise<number> {
    this.waiting += 1;
    await this.gate;
    this.waiting -= 1;
    return super.write(...args);
  }
}

async function start(t: ExecutionContext, store: GatedStore = new GatedStore(), clock?: Clock, options: object = {}) {
  const [term, emitter] = [new AbortController(), new EventEmitter()];
  t.teardown(() => term.abort());
  const calls: string[] = [];
  const warnings: string[] = [];
  const record = (name: string) => async (): Promise<void> => void calls.push(name);
  const session = {
    frameworkId: "services",
    events: (async function* (received): AsyncGenerator<SchedulerEvent> {
      for await (const [event] of received) yield event;
    })(on(emitter, "event", { signal: term.signal })),
    ...Object.fromEntries(["accept", "decline", "revive", "suppress", "reconcile", "claim"].map((name) => [name, record(name)])),
    update: async ({ roles }: { roles: string[] }): Promise<void> => {
      if (roles.includes("forbidden")) throw new MesarchError("refused", "not allowed");
      calls.push(`roles ${roles.join()}`);
    },
  } as unknown as SchedulerSession;
  const services = await Services.start(
    { number: 1, generation: 0, session, store, signal: term.signal },
    { features, log: { warn: (text) => void warnings.push(text) }, clock, ...options },
  );
  const resources = [scalarResource("cpus", 4), scalarResource("mem", 1_024)];
  const offer = (): boolean =>
    emitter.emit("event", { type: "offers", offers: [{ id: { value: "o" }, agentId: { value: "a" }, resources, attributes: [], executorIds: [] }] });
  return { services, store, calls, warnings, offer, term, emitter, session };
}

test("a task is launched and reported only after its instance is stored", async (t) => {
  const { services, store, calls, offer } = await start(t);
  await services.apply(web(), OWNER);
  services.subscribe(({ type }) => void calls.push(type));
  const gate = Promise.withResolvers<void>();
  store.gate = gate.promise;
  offer();
  await eventually("the write has begun", () => store.waiting > 0);
  t.false(calls.includes("accept") || calls.includes("instance"));
  gate.resolve();
  await eventually("the launch is sent", () => calls.includes("accept"));
  t.true(calls.includes("instance"));
  t.is((await store.list({ prefix: "instance/" })).entries.length, 1);
});

test("a failed write stops the framework, and its command is not acknowledged", async (t) => {
  const { services, store } = await start(t);
  store.gate = Promise.reject(new MesarchError("exhausted", "the store is full"));
  await Promise.all([
    t.throwsAsync(services.apply(web(), OWNER), { code: "unavailable" }),
    t.throwsAsync(services.done, { message: "the store is full" }),
  ]);
});

test("definitions and secrets are stored as secret values", async (t) => {
  const { services, store } = await start(t);
  await services.putSecret("", "token", Buffer.from("swordfish"));
  await services.apply(web({ env: { PASSWORD: "swordfish" } }), OWNER);
  const holders = (await store.list()).entries.filter(({ value }) => Buffer.from(value).includes("swordfish"));
  t.like(holders, [{ secret: true }, { secret: true }]);
});

test("a nearly full store refuses new definitions, and still allows removal", async (t) => {
  const { services, store } = await start(t, new GatedStore({ maxBytes: 100_000 }));
  await services.apply(web(), OWNER);
  await store.write([{ key: "filler", value: "x".repeat(80_000) }]);
  await t.throwsAsync(services.apply(web({ id: "more" }), OWNER), { code: "exhausted" });
  await services.remove("/web", { force: true });
  t.deepEqual(services.queries.serviceIds(), []);
});

test("launches wait while the store is full, and the framework keeps its term", async (t) => {
  const { services, store, calls, offer } = await start(t, new GatedStore({ maxBytes: 100_000 }));
  await services.apply(web(), OWNER);
  await store.write([{ key: "filler", value: "x".repeat(99_700 - store.usage.bytes) }]);
  offer();
  await Promise.race([services.done, eventually("the offer is declined", () => calls.includes("decline"))]);
  t.regex(services.queries.service("/web")!.waiting[0]!.message, /store is full/);
  await store.write([{ key: "filler", value: null }]);
  offer();
  await eventually("the launch is sent", () => calls.includes("accept"));
});

test("an idle framework notices that its store may grow again", async (t) => {
  let maxBytes = 1;
  /** Like the real store, it learns its limit only from a response. */
  class SharedStore extends GatedStore {
    #maxBytes = maxBytes;

    override get usage(): MemoryStore["usage"] {
      return { ...super.usage, maxBytes: this.#maxBytes };
    }

    override get(key: string): ReturnType<MemoryStore["get"]> {
      this.#maxBytes = maxBytes;
      return super.get(key);
    }
  }
  const clock = new ManualClock();
  const advance = async (ms: number): Promise<void> => {
    await setImmediate();
    clock.advance(ms);
    await setImmediate();
  };
  const [{ services }] = await Promise.all([start(t, new SharedStore(), clock), advance(0)]);
  await advance(5_000);
  await t.throwsAsync(services.apply(web(), OWNER), { code: "exhausted" });
  maxBytes = 100_000;
  await advance(5_000);
  await t.notThrowsAsync(services.apply(web(), OWNER));
});

test("a role that the masters refuse does not hold up other roles", async (t) => {
  // Time must not pass by itself, because each retry of the refused role adds a warning. Only the timers that are due immediately may run.
  const clock = new ManualClock();
  const timer = setInterval(() => clock.advance(0), 1);
  t.teardown(() => clearInterval(timer));
  const { services, calls, warnings } = await start(t, new GatedStore(), clock);
  for (const role of ["forbidden", "web"]) await services.apply(web({ id: role, role }), OWNER);
  await eventually("the other role is added", () => calls.includes("roles *,web"));
  t.deepEqual(warnings, ["cannot subscribe to a role"]);
  clock.advance(10_000);
  await eventually("the refused role is tried again", () => warnings.length > 1);
  t.deepEqual(warnings, ["cannot subscribe to a role", "cannot subscribe to a role"]);
});

test("when the term ends the framework stops without an error, and refuses commands", async (t) => {
  const { services, term } = await start(t);
  term.abort();
  await services.done;
  await t.throwsAsync(services.apply(web(), OWNER), { code: "unavailable" });
});

test("an error in handling the lookup of an orphan stops the framework", async (t) => {
  const taskId = { value: "web.00000000-0000-0000-0000-000000000001" };
  // The task lacks its resources.
  const findTask = async () => ({ record: { frameworkId: "services", info: { taskId } }, agentAddress: "10.0.0.1:6051" });
  const { services, emitter } = await start(t, undefined, undefined, { findTask });
  emitter.emit("event", { type: "update", status: { taskId, agentId: { value: "a" }, state: TaskState.TASK_RUNNING } });
  let failure: unknown;
  services.done.catch((error) => (failure = error));
  await eventually("the framework has stopped", () => failure !== undefined);
  t.true(failure instanceof TypeError);
});

test("an error in a timer of the policies' feed stops the framework", async (t) => {
  const { services, term } = await start(t);
  await services.apply(web(), OWNER);
  const bug = new Error("a bug");
  services.machine.read((state) => {
    const network = state.of(NetworkState);
    network.changedOwners.add("bob");
    network.joined.get = () => {
      throw bug;
    };
  });
  void policyFeedOf(services.machine).poll({ agentId: "a" }, term.signal);
  await t.throwsAsync(services.done, { is: bug });
});

test("an error in handling a failed call stops the framework", async (t) => {
  const { services, session } = await start(t);
  const bug = new Error("a bug");
  session.revive = () => Promise.reject(new MesarchError("refused", "not allowed"));
  services.machine.read(({ tracker }) => {
    tracker.callFailed = () => {
      throw bug;
    };
  });
  await services.apply(web(), OWNER);
  await t.throwsAsync(services.done, { is: bug });
});
