/**
 * Checks every cell of the permission table on a secured cluster, both allowed and denied, over gRPC and over HTTP. Each action is
 * attempted on the caller's own object, role or user, and on that of another principal.
 */
import { updateQuotaRequest } from "../../../src/sdk/operator/quota.ts";
import { X509Certificate } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import test from "ava";
import { sampleReport } from "../../support/fakes/drill-report.ts";
import type { ServiceError } from "@grpc/grpc-js";
import { ENROLL_PATH } from "../../../src/api/http/endpoints/enroll.ts";
import { MesarchError } from "../../../src/util/base/errors.ts";
import { type Action, type Rule, rules, type Scope } from "../../../src/core/authorization/rules.ts";
import { newEntry } from "../../../src/core/model/change-history.ts";
import { makeRequest } from "../../../src/security/certificates.ts";
import { KINDS } from "../../../src/core/model/access/caller.ts";
import { LEADER_PATH } from "../../../src/core/model/sdk-http.ts";
import { ClusterServiceService } from "../../../src/wire/gen/mesarch/v1/cluster.ts";
import {
  ChangeAuthorityRequest_Change as AuthorityChange,
  EnrollRequest,
  type EnrollResponse,
  IdentityServiceService,
} from "../../../src/wire/gen/mesarch/v1/identity.ts";
import { PeerHeartbeat, PeerServiceService } from "../../../src/wire/gen/mesarch/v1/peers.ts";
import { StoreRecord } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import { SchedulerCalls } from "../../../src/wire/gen/mesarch/v1/scheduler.ts";
import type { Change } from "../../../src/core/registry/change.ts";
import { Call_Type as Mesos, type Call as MesosCall } from "../../../src/wire/gen/mesos/v1/master/master.ts";
import { type Offer_Operation, type Resource, TaskStatus_Reason } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { Call, Call_Type as Scheduler, Event_Type } from "../../../src/wire/gen/mesos/v1/scheduler/scheduler.ts";
import { encodeJson } from "../../../src/wire/json/index.ts";
import { accept, RawAgent, RawScheduler, task, until } from "../../hostile/rig.ts";
import { agentRow, frameworkRow, type ApiResult, grpcErrorResult, type TestCaller, SecuredCluster } from "../../support/clusters/secured.ts";
import * as operations from "../master/operations/builders.ts";

/**
 * Makes a call about what belongs to `name`. Resolves with true if it succeeded, false if it was denied, and undefined if the caller has
 * no such call. Any other result rejects.
 */
type Try = (by: TestCaller, name: string) => Promise<boolean | undefined>;

interface Tries {
  readonly grpc: Readonly<Record<string, Try>>;
  readonly http: Readonly<Record<string, Try>>;
}

let cluster: SecuredCluster;
/** The only subscribed framework, and an agent whose offers it receives. */
let framework: RawScheduler;
let agent: RawAgent;

/** A teardown succeeds only once, so each principal has enough spare frameworks for every caller and transport. */
const SPARE_FRAMEWORKS = 12;
const GONE_AGENT = "spare-gone";
const IDLE_AGENT = "spare-idle";
const DRAINED_AGENT = "spare-drained";
/** A real crash sends no response. The fake one fails the call with this message. */
const CRASHED = "the drill crashed the master";

test.before(async () => {
  const frameworks = [...KINDS, "anybody", "other"].flatMap((name) =>
    Array.from({ length: SPARE_FRAMEWORKS }, (_, i) => frameworkRow(`spare-${name}-${i}`, name)),
  );
  const stores = [...KINDS, "anybody", "other"].flatMap((name) => ["", "-0", "-1", "-2"].map((suffix) => storeRow(`s-${name}${suffix}`, name)));
  cluster = await SecuredCluster.start({
    extraRows: [...stores, ...frameworks, agentRow(GONE_AGENT, GONE_AGENT), agentRow(IDLE_AGENT, IDLE_AGENT), agentRow(DRAINED_AGENT, DRAINED_AGENT)],
    drills: {
      crash: () => {
        throw new MesarchError("unavailable", CRASHED);
      },
      hang: async () => {},
    },
  });
  for (const { files } of [cluster.leader, cluster.standby]) files.attach("/master/log", import.meta.filename);
  agent = new RawAgent(cluster.caller("agent").at(cluster.leader), "agent", { starts: 2, nonce: "i2-agent" });
  agent.agentId = "a-agent";
  agent.greet("a-agent");
  framework = new RawScheduler(cluster.caller("framework").at(cluster.leader), "f-framework");
  framework.subscribe({ roles: ["framework"], user: "framework" });
  await until(() => framework.offers.length > 0 || framework.ended, "offers");
});
test.after.always(() => cluster?.[Symbol.asyncDispose]());

const REFUSED =
  /may not |requires authentication|does not match the framework's principal|Changing framework's principal|only an authenticated admin/;

/** True for a success and false for a denial. Any other response, such as 404 or 503, says nothing about the permission and throws. */
function isAllowed({ code, text }: ApiResult): boolean {
  if (code === 200 || code === 202) return true;
  // As in Mesos, a scheduler call with the wrong principal gets 400.
  if ([400, 401, 403].includes(code) && REFUSED.test(text)) return false;
  throw new Error(`${code} ${text}`);
}

/** Subscriptions and registrations are denied by a message in their stream, not by its status. */
function isAccepted(accepted: boolean, error: string): boolean {
  if (accepted || REFUSED.test(error)) return accepted;
  throw new Error(error);
}

const isShown = (response: ApiResult, value: string): boolean => isAllowed(response) && response.text.includes(`"${value}"`);

/** Sends a scheduler call over gRPC. Resolves with its reply, or with the status that ended the stream. */
async function schedulerGrpc(by: TestCaller, call: object): Promise<ApiResult> {
  const raw = by.kind === "framework" ? framework : new RawScheduler(by.at(cluster.leader), "");
  const number = raw.call(call as never);
  await until(() => raw.ended || raw.reply(number) !== undefined, "an answer");
  const reply = raw.reply(number);
  return reply === undefined ? grpcErrorResult({ code: raw.code!, details: raw.details }) : { code: reply.code, text: reply.message };
}

type Judge = (response: ApiResult, name: string) => boolean;

/** A call that does not depend on the target is sent once per caller, and its response is evaluated for both targets. */
function cachedAttempt<Call>(callFor: (name: string) => Call, send: (by: TestCaller, call: Call) => Promise<ApiResult>, judge: Judge): Try {
  let last: { readonly by: TestCaller; readonly call: Call; readonly heard: ApiResult } | undefined;
  return async (by, name) => {
    const call = callFor(name);
    if (last?.by !== by || !isDeepStrictEqual(last.call, call)) last = { by, call, heard: await send(by, call) };
    return judge(last.heard, name);
  };
}

/** A standby denies nothing itself: it refers the caller to the leader. */
const unlessReferred =
  (judge: Judge): Judge =>
  (response, name) =>
    response.text !== "this master is not the leader" && judge(response, name);

/** A command or a query of mesarch's own operator API. */
const order = (callFor: (name: string) => object, judge: Judge = isAllowed, at: "leader" | "standby" = "leader"): Try =>
  cachedAttempt(
    callFor,
    (by, call) => by.operatorCall(cluster[at], call as never, at === "standby"),
    at === "standby" ? unlessReferred(judge) : judge,
  );

const get = (path: string, judge: Judge = isAllowed): Try =>
  cachedAttempt(
    () => path,
    (by) => by.http(cluster.leader, "GET", path),
    judge,
  );

/** A call of the Mesos operator API, over both transports. */
function mesos(type: Mesos, more: (name: string) => Partial<MesosCall> = () => ({}), judge: Judge = isAllowed): Tries {
  const title = Object.entries(Mesos).find(([, value]) => value === type)![0];
  const callFor = (name: string): Partial<MesosCall> => ({ type, ...more(name) });
  return {
    grpc: { [title]: cachedAttempt(callFor, (by, call) => by.mesos(cluster.leader, call), judge) },
    http: {
      [title]: cachedAttempt(callFor, (by, call) => by.mesosHttp(cluster.leader, call), judge),
      [`${title}, by a standby`]: cachedAttempt(callFor, (by, call) => by.mesosHttp(cluster.standby, call), judge),
    },
  };
}

const diskOf = (name: string): Resource => operations.reserved("disk", 10, [name], name);
const volumeOf = (name: string): Resource => operations.volume("v", 10, name, diskOf(name));

/**
 * An offer operation as a command of both operator APIs. Its agent does not exist, which is checked after the permission.
 * `test/core/master/operations` has the operations that succeed, and those of frameworks.
 */
function operation(type: Mesos, part: keyof MesosCall, operationFor: (name: string) => Offer_Operation): Tries {
  const judge: Judge = (response) => /No agent found|matches no agent|must be the caller's principal/.test(response.text) || isAllowed(response);
  const call = (name: string): object => {
    const { type: _, ...body } = operationFor(name);
    return { [part]: { agentId: { value: "none" }, ...(Object.values(body)[0] as object) } };
  };
  const applyOperation = order((name) => ({ $case: "applyOperation", value: { agentId: "none", operation: operationFor(name) } }), judge);
  return both({ grpc: { [part]: applyOperation } }, mesos(type, call, judge));
}

/** A call of the scheduler API. */
function scheduler(call: (name: string) => object): Tries {
  const title = "scheduler API";
  return {
    grpc: {
      [title]: async (by, name) => isAllowed(await schedulerGrpc(by, { frameworkId: { value: `f-${name}` }, ...call(name) })),
    },
    http: { [title]: async (by, name) => isAllowed(await schedulerHttp(by, { frameworkId: { value: `f-${name}` }, ...call(name) })) },
  };
}

function schedulerHttp(by: TestCaller, call: object, isStream = false): Promise<ApiResult> {
  const headers = isStream ? {} : { "Mesos-Stream-Id": framework.items.find(({ subscription }) => subscription !== undefined)!.subscription };
  return by.http(cluster.leader, "POST", "/api/v1/scheduler", encodeJson(Call, Call.fromPartial(call as never)), headers, isStream);
}

/** `id` returns the id of an existing framework, or a new id. */
function subscribe(id: (by: TestCaller, name: string) => string): Tries {
  const info = (name: string) => ({ user: name, name, roles: [name], failoverTimeout: 3_600, capabilities: [{ type: 6 }] });
  return {
    grpc: {
      SUBSCRIBE: async (by, name) => {
        const raw = new RawScheduler(by.at(cluster.leader), id(by, name));
        raw.subscribe(info(name));
        await until(() => raw.ended || raw.subscribed || raw.events(Event_Type.ERROR).length > 0, "an answer");
        raw.close();
        return isAccepted(raw.subscribed, raw.events(Event_Type.ERROR)[0]?.error?.message ?? raw.details);
      },
    },
    http: {
      SUBSCRIBE: async (by, name) => {
        const frameworkId = { value: id(by, name) };
        const call = { type: Scheduler.SUBSCRIBE, frameworkId, subscribe: { frameworkInfo: { id: frameworkId, ...info(name) } } };
        const response = await schedulerHttp(by, call, true);
        return isAllowed(response) && isAccepted(response.text.includes('"SUBSCRIBED"'), response.text);
      },
    },
  };
}

/** Subscribes as an instance that names `name` as its principal. */
async function subscribesAsInstance(by: TestCaller, name: string): Promise<boolean> {
  const raw = new RawScheduler(by.at(cluster.leader), "");
  const frameworkInfo = { user: by.name, name: "instances", principal: name, roles: [by.name], capabilities: [{ type: 6 }] };
  const call = Call.fromPartial({ type: Scheduler.SUBSCRIBE, subscribe: { frameworkInfo } } as never);
  const instance = { id: by.name, address: "", takeoverAfterMs: 4_000 };
  raw.raw(SchedulerCalls.encode({ calls: [{ number: 1, call, traceparent: "", instance }] }).finish());
  await until(() => raw.ended || raw.subscribed || raw.events(Event_Type.ERROR).length > 0, "an answer");
  raw.close();
  const error = raw.events(Event_Type.ERROR)[0]?.error?.message ?? raw.details;
  return !/^Authenticated principal .* does not match/.test(error) && isAccepted(raw.subscribed, error);
}

/** The number of stores that were deleted, by principal. */
const deletedStores = new Map<string, number>();

async function deletesStore(by: TestCaller, name: string): Promise<boolean> {
  const count = deletedStores.get(name) ?? 0;
  const isDone = isAllowed(await by.operatorCall(cluster.leader, { $case: "deleteStore", value: { storeId: `s-${name}-${count}` } }));
  if (isDone) deletedStores.set(name, count + 1);
  return isDone;
}

function storeRow(id: string, principal: string): Change {
  return { table: "stores", id, record: StoreRecord.fromPartial({ principal, name: id, frameworkId: id, term: 1 }) };
}

/** Only the subscribed framework has offers. Other callers are rejected before the offer is checked. */
async function runsAs(by: TestCaller, name: string, send: (call: object) => Promise<ApiResult>): Promise<boolean> {
  if (by.kind !== "framework") return isAllowed(await send({ frameworkId: { value: `f-${by.name}` }, ...accept(["o"], [task("t", "a-agent")]) }));
  const taskId = `run-${framework.updates.length}-${agent.said("launch").length}-${name}`;
  const used = new Set(framework.events(Event_Type.RESCIND).map(({ rescind }) => rescind!.offerId!.value));
  const offer = (): string | undefined => framework.offers.findLast(({ id }) => !used.has(id!.value!) && !taken.has(id!.value!))?.id?.value;
  await until(() => offer() !== undefined, "an offer");
  const offerId = offer()!;
  taken.add(offerId);
  await send({ frameworkId: { value: "f-framework" }, ...accept([offerId], [task(taskId, "a-agent", { command: { value: "true", user: name } })]) });
  const refusal = () => framework.updates.find((status) => status.taskId?.value === taskId);
  await until(() => refusal() !== undefined || agent.said("launch").some((one) => one.task?.taskId?.value === taskId), "a launch or a refusal");
  const status = refusal();
  if (status !== undefined && status.reason !== TaskStatus_Reason.REASON_TASK_UNAUTHORIZED) throw new Error(status.message);
  return status === undefined;
}
const taken = new Set<string>();

/** Merges several sets of attempts. */
function both(...given: readonly Partial<Tries>[]): Tries {
  return { grpc: Object.assign({}, ...given.map(({ grpc }) => grpc)), http: Object.assign({}, ...given.map(({ http }) => http)) };
}

/** Applies `wrap` to every attempt. */
function wrapped({ grpc, http }: Tries, wrap: (attempt: Try) => Try): Tries {
  const each = (attempts: Tries["grpc"]) => Object.fromEntries(Object.entries(attempts).map(([title, attempt]) => [title, wrap(attempt)]));
  return { grpc: each(grpc), http: each(http) };
}

/** The number of spare frameworks that were torn down, by principal. */
const tornDown = new Map<string, number>();
const spareFramework = (name: string): string => `spare-${name}-${tornDown.get(name) ?? 0}`;

const usingUpSpare =
  (attempt: Try): Try =>
  async (by, name) => {
    const isDone = await attempt(by, name);
    if (isDone) tornDown.set(name, (tornDown.get(name) ?? 0) + 1);
    return isDone;
  };

const afterDeactivation =
  (attempt: Try): Try =>
  async (by, name) => {
    isAllowed(await cluster.caller("admin").operatorCall(cluster.leader, { $case: "setAgentActive", value: { agentId: IDLE_AGENT, active: false } }));
    return attempt(by, name);
  };

const SPARE_MACHINES = [{ hostname: "spare-machine" }];
const scheduleSpare = {
  $case: "updateMaintenanceSchedule",
  value: { schedule: { windows: [{ machineIds: SPARE_MACHINES, unavailability: { start: { nanoseconds: 0n } } }] }, merge: false, remove: [] },
};
const setSpareDown = (down: boolean): object => ({ $case: "setMachinesDown", value: { machines: SPARE_MACHINES, down } });
const drainSpare = { $case: "drainAgent", value: { agentId: DRAINED_AGENT, markGone: false, deadlineMs: 0 } };

const post =
  (path: string, body: object): Try =>
  async (by) =>
    isAllowed(await by.http(cluster.leader, "POST", path, JSON.stringify(body)));

/** An admin's commands establish the state that the attempt needs. */
const afterCommands =
  (...calls: readonly object[]) =>
  (attempt: Try): Try =>
  async (by, name) => {
    for (const call of calls) isAllowed(await cluster.caller("admin").operatorCall(cluster.leader, call as never));
    return attempt(by, name);
  };

/** `getTask` reports a task that the caller may not see as not found. */
const unlessHidden =
  (judge: Judge): Judge =>
  (response, name) =>
    response.code !== 404 && judge(response, name);

const shows =
  (letter: string) =>
  (response: ApiResult, name: string): boolean =>
    isShown(response, `${letter}-${name}`);

/** Gives every caller's role a quota before the first attempt, so that there is one to be seen. */
function withQuotas({ grpc, http }: Tries): Tries {
  let stored: Promise<unknown> | undefined;
  const store = (): Promise<unknown> => {
    const callers = [...cluster.callers.values()];
    const quotaConfigs = [...new Set(["other", ...callers.map(({ name }) => name)])].map((role) => ({
      role,
      guarantees: {},
      limits: { cpus: { value: 100 } },
    }));
    return callers.find(({ kind }) => kind === "admin")!.mesos(cluster.leader, { type: Mesos.UPDATE_QUOTA, updateQuota: { quotaConfigs } });
  };
  const prepared = (attempts: Tries["grpc"]): Tries["grpc"] =>
    Object.fromEntries(Object.entries(attempts).map(([title, attempt]) => [title, (by, name) => (stored ??= store()).then(() => attempt(by, name))]));
  return { grpc: prepared(grpc), http: prepared(http) };
}

const revealsSecrets = (response: ApiResult): boolean => isAllowed(response) && response.text.includes("secret-other");
const listTasks = { $case: "listTasks", value: { frameworkId: "", agentId: "", finished: false, limit: 0 } };
const AGENTS = "is decided by agents: see test/api/agent/agent-access.test.ts";
const ofAgents = [
  ...[
    "pruneImages",
    "accessSandbox",
    "readLogs",
    "signalTask",
    "viewContainer",
    "startSession",
    "startSessionAs",
    "launchContainer",
    "launchContainerAs",
  ],
  ...["attachInput", "attachOutput", "waitContainer", "killContainer", "removeContainer", "serveExecutor"],
  ...["viewStandalone", "launchStandalone", "waitStandalone", "killStandalone", "removeStandalone"],
];

const tries: Readonly<Record<string, Tries | string>> = {
  ...Object.fromEntries(ofAgents.map((action) => [action, AGENTS])),
  resolveImage: "is decided by agents: see test/api/agent/image-service.test.ts",
  ...Object.fromEntries(
    ["actForUsers", "changeDefinition", "viewDefinitionSecrets"].map((action) => [
      action,
      "needs a trusted framework: see test/e2e/security/acting-for-users.test.ts",
    ]),
  ),
  registerFramework: subscribe((by, name) => `new-${by.name}-${name}`),
  resubscribe: subscribe((by, name) => (by.kind === "framework" && name === "framework" ? "again" : `f-${name}`)),
  runTask: {
    grpc: {
      ACCEPT: (by, name) => runsAs(by, name, (call) => schedulerGrpc(by, call)),
    },
    http: { ACCEPT: (by, name) => runsAs(by, name, (call) => schedulerHttp(by, call)) },
  },
  useStore: { grpc: { SUBSCRIBE: subscribesAsInstance }, http: {} },
  viewStore: {
    grpc: {
      listStores: order(() => ({ $case: "listStores", value: {} }), shows("s")),
      "listStores, by a standby": order(() => ({ $case: "listStores", value: {} }), shows("s"), "standby"),
    },
    http: {},
  },
  deleteStore: { grpc: { deleteStore: deletesStore }, http: {} },
  useTasks: scheduler(() => ({ type: Scheduler.RECONCILE, reconcile: { tasks: [] } })),
  killTask: both(
    { grpc: { killTask: order((name) => ({ $case: "killTask", value: { id: `t-${name}` } })) } },
    {
      http: {
        KILL: async (by, name) =>
          by.kind === "operator" || by.kind === "admin"
            ? undefined
            : scheduler(() => ({ type: Scheduler.KILL, kill: { taskId: { value: `t-${name}` } } })).http["scheduler API"]!(by, name),
      },
    },
  ),
  teardownFramework: wrapped(
    both(
      { grpc: { teardownFramework: order((name) => ({ $case: "teardownFramework", value: { frameworkId: spareFramework(name) } })) } },
      mesos(Mesos.TEARDOWN, (name) => ({ teardown: { frameworkId: { value: spareFramework(name) } } }) as never),
      {
        http: {
          "/teardown": async (by, name) => isAllowed(await by.http(cluster.leader, "POST", "/teardown", `frameworkId=${spareFramework(name)}`)),
        },
      },
    ),
    usingUpSpare,
  ),

  reserveResources: operation(Mesos.RESERVE_RESOURCES, "reserveResources", (name) => operations.reserve([diskOf(name)])),
  unreserveResources: operation(Mesos.UNRESERVE_RESOURCES, "unreserveResources", (name) => operations.unreserve([diskOf(name)])),
  createVolume: operation(Mesos.CREATE_VOLUMES, "createVolumes", (name) => operations.create([volumeOf(name)])),
  destroyVolume: operation(Mesos.DESTROY_VOLUMES, "destroyVolumes", (name) => operations.destroy([volumeOf(name)])),
  resizeVolume: both(
    operation(Mesos.GROW_VOLUME, "growVolume", (name) => operations.grow(volumeOf(name), diskOf(name))),
    operation(Mesos.SHRINK_VOLUME, "shrinkVolume", (name) => operations.shrink(volumeOf(name), 1)),
  ),
  updateQuota: both(
    { grpc: { updateQuota: order((role) => ({ $case: "updateQuota", value: updateQuotaRequest(role, { limits: { cpus: 100 } }, false) })) } },
    mesos(Mesos.UPDATE_QUOTA, (role) => ({ updateQuota: { quotaConfigs: [{ role, guarantees: {}, limits: { cpus: { value: 100 } } }] } })),
  ),
  updateWeight: both(
    { grpc: { setWeight: order((role) => ({ $case: "setWeight", value: { role, weight: 2 } })) } },
    mesos(Mesos.UPDATE_WEIGHTS, (role) => ({ updateWeights: { weightInfos: [{ role, weight: 2 }] } })),
    { http: { "/weights": async (by, role) => isAllowed(await by.http(cluster.leader, "PUT", "/weights", JSON.stringify([{ role, weight: 2 }]))) } },
  ),
  updateMaintenance: both(
    { grpc: { updateMaintenanceSchedule: order(() => scheduleSpare) } },
    mesos(Mesos.UPDATE_MAINTENANCE_SCHEDULE, () => ({ updateMaintenanceSchedule: { schedule: scheduleSpare.value.schedule } })),
    { http: { "/maintenance/schedule": post("/maintenance/schedule", { windows: [] }) } },
  ),
  startMaintenance: wrapped(
    both(
      { grpc: { setMachinesDown: order(() => setSpareDown(true)) } },
      mesos(Mesos.START_MAINTENANCE, () => ({ startMaintenance: { machines: SPARE_MACHINES } })),
      { http: { "/machine/down": post("/machine/down", SPARE_MACHINES) } },
    ),
    afterCommands(scheduleSpare, setSpareDown(true), setSpareDown(false), scheduleSpare),
  ),
  stopMaintenance: wrapped(
    both(
      { grpc: { setMachinesDown: order(() => setSpareDown(false)) } },
      mesos(Mesos.STOP_MAINTENANCE, () => ({ stopMaintenance: { machines: SPARE_MACHINES } })),
      { http: { "/machine/up": post("/machine/up", SPARE_MACHINES) } },
    ),
    afterCommands(scheduleSpare, setSpareDown(true)),
  ),
  drainAgent: both(
    {
      grpc: {
        drainAgent: order(() => drainSpare),
        drainAgentSafely: order(() => ({ $case: "drainAgentSafely", value: { ...drainSpare.value, stopImmovable: false } })),
        acceptMaintenance: order(() => ({ $case: "acceptMaintenance", value: {} })),
        cancelDrain: order(() => ({ $case: "cancelDrain", value: { agentId: DRAINED_AGENT } })),
      },
    },
    mesos(Mesos.DRAIN_AGENT, () => ({ drainAgent: { agentId: { value: DRAINED_AGENT } } })),
  ),
  reactivateDrained: "differs from reactivateAgent only under ACLs: see test/core/master/maintenance/permission.test.ts",
  viewMaintenanceSchedule: both(
    { grpc: { getMaintenanceSchedule: order(() => ({ $case: "getMaintenanceSchedule", value: {} })) } },
    mesos(Mesos.GET_MAINTENANCE_SCHEDULE),
  ),
  viewMaintenanceStatus: both(
    { grpc: { listAgentMaintenance: order(() => ({ $case: "listAgentMaintenance", value: { agentId: "" } })) } },
    mesos(Mesos.GET_MAINTENANCE_STATUS),
  ),

  viewFramework: both(
    {
      grpc: {
        listFrameworks: order(() => ({ $case: "listFrameworks", value: {} }), shows("f")),
        "listFrameworks of a standby": order(() => ({ $case: "listFrameworks", value: {} }), shows("f"), "standby"),
      },
    },
    mesos(Mesos.GET_FRAMEWORKS, undefined, shows("f")),
    mesos(Mesos.GET_STATE, undefined, shows("f")),
    {
      http: {
        "/state": get("/state", shows("f")),
        "/frameworks": get("/frameworks", shows("f")),
        "/state-summary": get("/state-summary", shows("f")),
      },
    },
    { http: { jsonp: get("/state?jsonp=f", shows("f")) } },
  ),
  viewTask: both(
    {
      grpc: {
        listTasks: order(() => ({ $case: "listTasks", value: { frameworkId: "", agentId: "", finished: false, limit: 0 } }), shows("t")),
        getTask: order((name) => ({ $case: "getTask", value: { id: `t-${name}` } }), unlessHidden(shows("t"))),
        "getTask of a standby": order((name) => ({ $case: "getTask", value: { id: `t-${name}` } }), unlessHidden(shows("t")), "standby"),
        // The error for an ambiguous prefix lists some of the matching tasks.
        "getTask by a part": async (by, name) => {
          const { text } = await by.operatorCall(cluster.leader, { $case: "getTask", value: { id: "t-" } });
          return name === by.name ? undefined : new RegExp(`t-(?!${by.name}\\b)`).test(text);
        },
      },
    },
    mesos(Mesos.GET_TASKS, undefined, shows("t")),
    { http: { "/state": get("/state", shows("t")), "/tasks": get("/tasks", shows("t")), "/frameworks": get("/frameworks", shows("t")) } },
  ),
  viewExecutor: mesos(Mesos.GET_EXECUTORS, undefined, shows("e")),
  viewRole: both(mesos(Mesos.GET_ROLES, undefined, isShown), mesos(Mesos.GET_WEIGHTS, undefined, isShown), {
    grpc: { listRoles: order(() => ({ $case: "listRoles", value: {} }), isShown) },
    http: { "/roles": get("/roles", isShown), "/weights": get("/weights", isShown) },
  }),
  viewQuota: withQuotas(
    both(mesos(Mesos.GET_QUOTA, undefined, isShown), {
      grpc: { listQuotas: order(() => ({ $case: "listQuotas", value: {} }), isShown) },
      http: { "/quota": get("/quota", isShown) },
    }),
  ),
  viewCluster: both(
    {
      grpc: Object.fromEntries(
        (["getStatus", "listMasters", "listAgents", "getLeaderHistory"] as const).flatMap(($case) => [
          [$case, order(() => ({ $case, value: { limit: 0 } }))],
          [`${$case} of a standby`, order(() => ({ $case, value: { limit: 0 } }), isAllowed, "standby")],
        ]),
      ),
    },
    ...[Mesos.GET_AGENTS, Mesos.GET_MASTER, Mesos.GET_OPERATIONS, Mesos.GET_QUOTA, Mesos.GET_MAINTENANCE_STATUS].map((type) => mesos(type)),
    { http: Object.fromEntries(["/state", "/slaves", "/quota", "/maintenance/status", "/maintenance/schedule"].map((path) => [path, get(path)])) },
  ),
  viewFlags: both(mesos(Mesos.GET_FLAGS), { http: { "/state": get("/state", isFlagged) } }),
  viewMetrics: mesos(Mesos.GET_METRICS, () => ({ getMetrics: {} }) as never),
  viewLog: both(
    mesos(Mesos.READ_FILE, () => ({ readFile: { path: "/master/log", offset: 0n } })),
    mesos(Mesos.LIST_FILES, () => ({ listFiles: { path: "/master/log" } })),
  ),
  dumpRegistry: { grpc: { dumpRegistry: order(() => ({ $case: "dumpRegistry", value: { kinds: [], after: "", limit: 0 } })) }, http: {} },
  dumpSecrets: both(
    {
      grpc: {
        dumpRegistry: order(() => ({ $case: "dumpRegistry", value: { kinds: ["tasks"], after: "", limit: 0 } }), revealsSecrets),
        getTask: order(() => ({ $case: "getTask", value: { id: "t-other" } }), unlessHidden(revealsSecrets)),
        listTasks: order(() => listTasks, revealsSecrets),
        "listTasks, by a standby": order(() => listTasks, revealsSecrets, "standby"),
      },
      http: { "/state": get("/state", revealsSecrets), "/frameworks": get("/frameworks", revealsSecrets) },
    },
    mesos(Mesos.GET_EXECUTORS, undefined, revealsSecrets),
    mesos(Mesos.GET_STATE, undefined, revealsSecrets),
  ),

  markAgentGone: both(
    {
      grpc: {
        markAgentGone: order(() => ({ $case: "markAgentGone", value: { agentId: GONE_AGENT } })),
        forgetDuplicates: order(() => ({ $case: "forgetDuplicates", value: { agentId: IDLE_AGENT } })),
      },
    },
    mesos(Mesos.MARK_AGENT_GONE, () => ({ markAgentGone: { agentId: { value: GONE_AGENT } } }) as never),
  ),
  deactivateAgent: both(
    { grpc: { setAgentActive: order(() => ({ $case: "setAgentActive", value: { agentId: IDLE_AGENT, active: false } })) } },
    mesos(Mesos.DEACTIVATE_AGENT, () => ({ deactivateAgent: { agentId: { value: IDLE_AGENT } } }) as never),
  ),
  reactivateAgent: wrapped(
    both(
      { grpc: { setAgentActive: order(() => ({ $case: "setAgentActive", value: { agentId: IDLE_AGENT, active: true } })) } },
      mesos(Mesos.REACTIVATE_AGENT, () => ({ reactivateAgent: { agentId: { value: IDLE_AGENT } } }) as never),
    ),
    afterDeactivation,
  ),
  setLogLevel: mesos(Mesos.SET_LOGGING_LEVEL, () => ({ setLoggingLevel: { level: 0, duration: { nanoseconds: 0n } } })),
  raisePriority: "tested in test/core/master/claims/priorities.test.ts",
  updatePriority: { grpc: { setRolePriority: order((role) => ({ $case: "setRolePriority", value: { role, priority: "normal" } })) }, http: {} },
  configureNetwork: { grpc: { setNetwork: order(() => ({ $case: "setNetwork", value: {} })) }, http: {} },
  restrictAccess: {
    grpc: {
      setHostAccess: order(() => ({ $case: "setHostAccess", value: { isRestricted: false, allowed: [] } })),
      setPublicPorts: order(() => ({ $case: "setPublicPorts", value: { framework: "marathon", taskName: "", ports: ["80"] } })),
    },
    http: {},
  },
  convertRegistry: { grpc: { convertRegistry: order(() => ({ $case: "convertRegistry", value: {} })) }, http: {} },
  stepDown: { grpc: { stepDown: order(() => ({ $case: "stepDown", value: {} })) }, http: {} },
  drill: {
    grpc: {
      crashLeader: order(
        () => ({ $case: "crashLeader", value: {} }),
        (response) => response.text.includes(CRASHED) || isAllowed(response),
      ),
      hangLeader: order(() => ({ $case: "hangLeader", value: {} })),
    },
    http: {},
  },
  storeDrillReport: {
    grpc: { storeDrillReport: order(() => ({ $case: "storeDrillReport", value: { json: JSON.stringify(sampleReport()) } })) },
    http: {},
  },
  viewDrillReports: {
    grpc: {
      listDrillReports: order(() => ({ $case: "listDrillReports", value: {} })),
      "listDrillReports at a standby": order(() => ({ $case: "listDrillReports", value: {} }), isAllowed, "standby"),
    },
    http: {},
  },
  viewHistory: "needs entries of several teams: see test/core/master/stores/change-history.test.ts",
  reportChange: {
    grpc: {
      recordChange: order(() => ({ $case: "recordChange", value: { key: "k", entry: newEntry({ action: "host.prune-images" }), ageMs: 0 } })),
    },
    http: {},
  },
  viewCredentials: { grpc: { listCredentials: order(() => ({ $case: "listCredentials", value: { tokens: true } })) }, http: {} },
  revokeCredentials: {
    grpc: {
      revoke: order(() => ({ $case: "revoke", value: { target: { $case: "principal", value: "nobody" }, keepCertificates: false, force: false } })),
    },
    http: {},
  },
  endSession: "needs the token of a browser session: see test/api/http/browser/session.test.ts",
  manageIdentities: {
    grpc: {
      CreateToken: (by) => identities(by, "createToken", { grant: "mesarch:viewer/v", lifeMs: 60_000 }),
      ChangeAuthority: (by) => identities(by, "changeAuthority", { change: AuthorityChange.CHANGE_REVOKE_TOKENS }),
    },
    http: {},
  },

  registerAgent: {
    grpc: {
      report: async (by, name) => {
        const raw = new RawAgent(by.at(cluster.leader), name, { starts: 3, nonce: `i3-${name}` });
        raw.agentId = `a-${name}`;
        raw.greet();
        await raw.judged();
        raw.close();
        return isAccepted(raw.said("confirm").length > 0, raw.said("refusal")[0]?.reason ?? raw.details);
      },
    },
    http: {},
  },

  joinMasters: {
    grpc: {
      heartbeats: (by) => {
        const { path, requestSerialize, responseDeserialize } = PeerServiceService.session;
        const stream = by.at(cluster.leader).client().makeBidiStreamRequest(path, requestSerialize, responseDeserialize);
        stream.write(PeerHeartbeat.fromPartial({ master: by.name }));
        return firstOf(stream);
      },
    },
    http: {},
  },
  watchLeader: {
    grpc: {
      watch: (by) => {
        const { path, requestSerialize, responseDeserialize } = ClusterServiceService.watch;
        return firstOf(by.at(cluster.leader).client().makeServerStreamRequest(path, requestSerialize, responseDeserialize, {}));
      },
    },
    http: { [LEADER_PATH]: async (by) => isAllowed(await by.http(cluster.leader, "GET", LEADER_PATH, "", {}, true)) },
  },
};

function isFlagged(response: ApiResult): boolean {
  return isAllowed(response) && response.text.includes('"flags":');
}

function identities(by: TestCaller, name: "createToken" | "changeAuthority", value: object): Promise<boolean> {
  const { path, requestSerialize, responseDeserialize } = IdentityServiceService[name];
  return new Promise<ApiResult>((resolve) => {
    const answer = (error: ServiceError | null): void => resolve(error === null ? { code: 200, text: "" } : grpcErrorResult(error));
    by.at(cluster.leader)
      .client()
      .makeUnaryRequest(path, requestSerialize as never, responseDeserialize, value, answer);
  }).then(isAllowed);
}

/** Resolves to true if the stream delivers a message, or fails for a reason other than authorization. */
function firstOf(stream: { on(event: string, listener: (value: never) => void): unknown; cancel(): void }): Promise<boolean> {
  return new Promise<ApiResult>((resolve) => {
    stream.on("data", () => (resolve({ code: 200, text: "" }), stream.cancel()));
    stream.on("error", (error: ServiceError) => resolve(grpcErrorResult(error)));
  }).then(isAllowed);
}

test.serial("only a master that forwards a request may act on behalf of another caller", async (t) => {
  const path = "/weights";
  const body = JSON.stringify([{ role: "other", weight: 2 }]);
  for (const claimed of ["mesarch:admin/admin", "mesarch:master/m1", ""]) {
    const headers = { "mesarch-caller": claimed };
    for (const rig of [cluster.leader, cluster.standby]) {
      t.is((await cluster.caller("viewer").http(rig, "PUT", path, body, headers)).code, 403, claimed);
      t.is((await cluster.caller("anybody").http(rig, "PUT", path, body, headers)).code, 401, claimed);
    }
  }
  t.is((await cluster.caller("admin").http(cluster.standby, "PUT", path, body)).code, 200);
});

test.serial("each change and each denial is audited once, on every API", async (t) => {
  const { audited, leader } = cluster;
  const weights = (role: string) => ({ updateWeights: { weightInfos: [{ role, weight: 2 }] } });
  const auditEntries = async (pending: Promise<unknown>): Promise<string> => {
    const before = audited.length;
    await pending;
    return audited
      .slice(before)
      .map(({ principal, what, code }) => `${principal || "?"} ${what} ${code}`)
      .join(", ");
  };
  const [viewer, admin, unauthenticated] = [cluster.caller("viewer"), cluster.caller("admin"), cluster.caller("anybody")];
  t.is(await auditEntries(admin.operatorCall(leader, { $case: "setWeight", value: { role: "r", weight: 2 } })), "admin setWeight 200");
  t.is(await auditEntries(viewer.operatorCall(leader, { $case: "setWeight", value: { role: "r", weight: 2 } })), "viewer setWeight 403");
  t.is(await auditEntries(viewer.operatorCall(leader, { $case: "getStatus", value: {} })), "");
  for (const way of ["mesos", "mesosHttp"] as const) {
    t.is(await auditEntries(admin[way](leader, { type: Mesos.UPDATE_WEIGHTS, ...weights("r") })), "admin UPDATE_WEIGHTS 200");
    t.is(await auditEntries(viewer[way](leader, { type: Mesos.UPDATE_WEIGHTS, ...weights("r") })), "viewer UPDATE_WEIGHTS 403");
  }
  t.is(await auditEntries(unauthenticated.http(leader, "GET", "/state")), "? GET /state 401");
  t.is(await auditEntries(cluster.caller("framework").http(leader, "GET", "/flags")), "framework GET /flags 403");
  t.is(await auditEntries(unauthenticated.operatorCall(leader, { $case: "getStatus", value: {} })), "? /mesarch.v1.OperatorService/Call 401");
  const kill = { frameworkId: { value: "f-other" }, type: Scheduler.KILL, kill: { taskId: { value: "t-other" } } };
  t.is(await auditEntries(schedulerHttp(viewer, kill)), "viewer KILL 400");
  t.regex(audited.at(-1)!.from, /^127\.0\.0\.1:\d+$/);
  t.deepEqual((audited.at(-1)!.on as { taskId: string }).taskId, "t-other");
});

test.serial("cross-site script requests with credentials are rejected", async (t) => {
  const page = { "Sec-Fetch-Site": "cross-site", "Sec-Fetch-Dest": "script" };
  const { code, text } = await cluster.caller("viewer").http(cluster.leader, "GET", "/state?jsonp=f", "", page);
  t.is(code, 403);
  t.notRegex(text, /f-other/);
});

test.serial("a certificate is issued only for the caller's own identity, and only to eligible callers", async (t) => {
  const { request } = await makeRequest();
  for (const by of cluster.callers.values()) {
    const { path, requestSerialize, responseDeserialize } = IdentityServiceService.enroll;
    const answered = Promise.withResolvers<string | undefined>();
    const answer = (_: ServiceError | null, value?: EnrollResponse): void => answered.resolve(value?.certificates);
    by.at(cluster.leader)
      .client()
      .makeUnaryRequest(path, requestSerialize as never, responseDeserialize, { request }, answer);
    const chain = await answered.promise;
    const isGiven = !["anybody", "executor", "master", "deployer"].includes(by.kind);
    t.is(chain === undefined, !isGiven, by.kind);
    if (chain !== undefined) t.regex(new X509Certificate(chain).subjectAltName!, new RegExp(`URI:mesarch:${by.kind}/${by.name}`));

    const body = Buffer.from(EnrollRequest.encode({ request }).finish());
    const { code, text } = await by.http(cluster.leader, "POST", ENROLL_PATH, body, { "Content-Type": "application/x-protobuf" });
    t.true(isGiven ? code === 200 : code === 401 || code === 403, `${by.kind} over HTTP: ${code}`);
    if (isGiven) t.is(new X509Certificate(text.slice(text.indexOf("-----BEGIN"))).subject, new X509Certificate(chain!).subject);
    // A body that is no protobuf, and one whose signing request is invalid.
    for (const invalid of isGiven ? ["\n\x7f", "\n\x03abc"] : []) t.is((await by.http(cluster.leader, "POST", ENROLL_PATH, invalid)).code, 400);
  }
});

/** These actions destroy state that the other tests need, so they run last. */
const LAST: readonly Action[] = ["registerAgent", "killTask", "teardownFramework", "stepDown"];
const actions = (Object.keys(rules) as Action[]).filter((action) => !LAST.includes(action));

for (const action of [...actions, ...LAST]) {
  test.serial(`who may ${rules[action].what} (${action})`, async (t) => {
    const given = tries[action]!;
    // The action has no call yet, or is tested elsewhere.
    if (typeof given === "string") return void t.pass(given);
    const { may }: Rule = rules[action];
    const missed: string[] = [];
    const scopeOf = ({ kind }: TestCaller): Scope | undefined => (kind === "anybody" ? undefined : may[kind]);
    // Denied callers go first, because an allowed call may destroy the target.
    for (const by of [...cluster.callers.values()].sort((a, b) => Number(scopeOf(a) !== undefined) - Number(scopeOf(b) !== undefined))) {
      const scope = scopeOf(by);
      for (const name of ["other", by.name]) {
        const expected = scope === "any" || (scope !== undefined && name === by.name);
        for (const [way, each] of [
          ...Object.entries(given.grpc).map((one) => ["gRPC", one] as const),
          ...Object.entries(given.http).map((one) => ["HTTP", one] as const),
        ]) {
          const [title, attempt] = each;
          const cell = `${by.kind}, ${name === by.name ? "its own" : "another's"}, by ${way}, ${title}`;
          const isDone = await attempt(by, name).catch((error) => void missed.push(`${cell}: neither allowed nor denied: ${error.message}`));
          if (isDone !== undefined && isDone !== expected) missed.push(`${cell}: ${isDone ? "allowed" : "denied"}`);
        }
      }
    }
    t.deepEqual(missed, []);
  });
}
