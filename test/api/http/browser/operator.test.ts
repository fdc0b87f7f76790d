/** The operator service as JSON, on a secured leader and its standby. */
import test from "ava";
import { type OperatorRequest, OperatorRequest as Request } from "../../../../src/wire/gen/mesarch/v1/operator.ts";
import { readFileSync } from "node:fs";
import { MesarchError } from "../../../../src/util/base/errors.ts";
import { type ApiResult, SecuredCluster, type TestCaller } from "../../../support/clusters/secured.ts";
import type { Rig } from "../../../hostile/rig.ts";
import { eventually } from "../../../support/time/eventually.ts";

let cluster: SecuredCluster;
let admin: TestCaller;

test.before(async () => {
  const crash = (): never => {
    throw new MesarchError("conflict", "the drill crashed the master");
  };
  cluster = await SecuredCluster.start({ drills: { crash, hang: async () => {} } });
  admin = cluster.caller("admin");
  await eventually(
    "the standby has the tasks",
    async () => (await call(admin, cluster.standby, "getTask?stale=true", { id: "t-other" })).json.stale === true,
  );
  await eventually("both masters are known", () => [cluster.leader, cluster.standby].every(({ master }) => master.views.view.masters.length === 2));
});
test.after.always(() => cluster?.[Symbol.asyncDispose]());

async function call(by: TestCaller, at: Rig, name: string, value: unknown = {}, headers = {}): Promise<ApiResult & { json: any }> {
  const body = typeof value === "string" || Buffer.isBuffer(value) ? value : JSON.stringify(value);
  const result = await by.http(at, "POST", `/mesarch/v1/operator/${name}`, body, { "Content-Type": "application/json", ...headers });
  return { ...result, json: JSON.parse(result.text) };
}

/** Every call in the service's definition, so that a new one is covered without a change here. */
function allCalls(): string[] {
  const proto = readFileSync(new URL("../../../../proto/mesarch/v1/operator.proto", import.meta.url), "utf8");
  const [, fields] = /oneof call \{([^}]*)\}/.exec(proto)!;
  return [...fields.matchAll(/^ +\w+ (\w+) = \d+;/gm)].map(([, name]) => name.replace(/_(.)/g, (_, letter) => letter.toUpperCase()));
}

test.serial("every call has the same outcome and audit entry as over gRPC, for every kind of caller", async (t) => {
  // Each names something that does not exist, or has no lasting effect.
  const values = {
    getTask: { id: "t-other" },
    killTask: { id: "missing" },
    explainOffers: { frameworkId: "f-other" },
    setWeight: { role: "other", weight: 2 },
    markAgentGone: { agentId: "missing" },
    drainAgent: { agentId: "missing" },
    teardownFramework: { frameworkId: "missing" },
  };
  const calls = allCalls();
  t.true(calls.length > 30);
  const statuses = new Set<number>();
  for (const name of calls) {
    const value = values[name] ?? {};
    const { call: message } = Request.fromPartial({ call: { $case: name, value } as OperatorRequest["call"] });
    for (const by of cluster.callers.values()) {
      if (name === "stepDown" && by === admin) continue;
      const audit = async <T>(pending: () => Promise<T>): Promise<[T, string[]]> => {
        const before = cluster.audited.length;
        return [await pending(), cluster.audited.slice(before).flatMap(({ principal, what, code }) => (what === name ? `${principal} ${code}` : []))];
      };
      const [grpc, grpcAudit] = await audit(() => by.operatorCall(cluster.leader, message));
      const [http, httpAudit] = await audit(() => call(by, cluster.leader, name, value));
      const title = `${name} by ${by.kind}: ${http.text.slice(0, 200)}`;
      statuses.add(http.code);
      t.is(http.code === 409 ? 500 : http.code, grpc.code, title);
      t.deepEqual(httpAudit, grpcAudit, title);
      if (http.code === 200) t.is(http.json.answer.$case, grpc.response!.answer!.$case, title);
      else t.is(typeof http.json.code, "string", title);
    }
  }
  for (const status of [200, 400, 401, 403, 404]) t.true(statuses.has(status), String(status));
});

test.serial("a framework sees only its own tasks, and not even an admin's browser gets their environment", async (t) => {
  for (const at of [cluster.leader, cluster.standby]) {
    for (const value of [{}, { query: {} }]) {
      const own = await call(cluster.caller("framework"), at, "listTasks?stale=true", value);
      t.deepEqual(
        own.json.answer.value.tasks.map(({ record }) => record.info.taskId.value),
        ["t-framework"],
      );
      t.notRegex((await call(cluster.caller("viewer"), at, "listTasks?stale=true", value)).text, /secret-other/);
      const { text } = await call(admin, at, "listTasks?stale=true", value);
      t.regex(text, /t-other/);
      t.notRegex(text, /secret-other/);
    }
    t.is((await call(cluster.caller("agent"), at, "listTasks?stale=true", { query: {} })).code, 403);
    t.is((await call(admin, at, "listTasks?stale=true", { query: { sort: "colour" } })).code, 400);
  }
});

test.serial("a standby marks its own answers as stale, and relays everything else with the caller's rights", async (t) => {
  const { standby, leader } = cluster;
  t.like((await call(admin, standby, "listAgents?stale=true")).json, { stale: true, answer: { $case: "agents" } });
  t.like((await call(admin, leader, "listAgents?stale=true")).json, { stale: false });
  t.like((await call(admin, standby, "listAgents")).json, { stale: false, answer: { $case: "agents" } });
  t.like((await call(admin, standby, "listRoles?stale=true")).json, { stale: false, answer: { $case: "roles" } });
  const weight = { role: "other", weight: 3 };
  t.like((await call(cluster.caller("viewer"), standby, "setWeight", weight)).json, { code: "refused" });
  const before = cluster.audited.length;
  t.like((await call(admin, standby, "setWeight", weight)).json, { answer: { $case: "done" } });
  t.deepEqual(
    cluster.audited.slice(before).map(({ principal, what, code }) => [principal, what, code]),
    [["admin", "setWeight", 200]],
  );
  const looping = await call(admin, standby, "setWeight", weight, { Via: "1.1 mesarch" });
  t.like(looping, { code: 503, json: { code: "no_leader" } });
});

test.serial("the overview has the totals and a remedy for each warning, and the leader reports the lag of standbys", async (t) => {
  const { value: status } = (await call(admin, cluster.leader, "getStatus", { overview: true })).json.answer;
  t.is(status.overview.capacity.cpus, 8 * status.agentsIn);
  t.true(status.overview.used.cpus > 0);
  t.deepEqual(
    status.overview.warnings.map(({ message }) => message),
    status.warnings,
  );
  t.regex(status.overview.warnings.find(({ message }) => message.startsWith("no agent")).remedy, /agents are running/);
  t.is((await call(admin, cluster.leader, "getStatus")).json.answer.value.overview, undefined);
  await eventually("the standby has caught up", async () => {
    const standby = (await call(admin, cluster.leader, "listMasters")).json.answer.value.masters.find(({ name }) => name === "m2");
    return standby?.lagRevisions === 0 && standby.lagMs === 0;
  });
});

test.serial("a summary of offers counts the agents by reason", async (t) => {
  const explain = async (value: object) =>
    (await call(admin, cluster.leader, "explainOffers", { frameworkId: "f-other", ...value })).json.answer.value;
  const [all, { summary, explanations, next }] = [(await explain({})).explanations, await explain({ summary: true })];
  t.true(all.length > 3);
  t.deepEqual(summary.counts, [{ role: "other", reason: all[0].reason, agents: all.length }]);
  t.deepEqual(explanations, all.slice(0, 3));
  t.is(next, undefined);
});

test.serial("malformed requests get a JSON error that names the cause", async (t) => {
  const cases: [string, unknown, number, RegExp][] = [
    ["nothing", {}, 404, /no call 'nothing'/],
    ["__proto__", {}, 404, /no call/],
    ["getStatus/more", {}, 404, /no call/],
    ["getStatus?stale=yes", {}, 400, /true or false/],
    ["getStatus", "{", 400, /not valid JSON/],
    ["getStatus", Buffer.from([0x22, 0xff, 0x22]), 400, /UTF-8/],
    ["getStatus", "[]", 400, /JSON object/],
    ["getStatus", "null", 400, /JSON object/],
    ["getStatus", '{"__proto__":{"overview":true}}', 400, /__proto__ is not a field/],
    ["getStatus", `{"a":${"[".repeat(8_000)}${"]".repeat(8_000)}}`, 400, /not a field|not valid JSON/],
    ["getStatus", { padding: "x".repeat(20_000) }, 413, /larger than/],
    ["drainAgent", { agentId: "a-other", deadline_ms: 5 }, 400, /drainAgent\.deadline_ms is not a field/],
    ["drainAgent", { agentId: "a-other", deadlineMs: -1 }, 400, /wrong type/],
    ["drainAgent", { agentId: "a-other", deadlineMs: 1e30 }, 400, /wrong type/],
    ["drainAgent", { agentId: "a-other", markGone: "false" }, 400, /wrong type/],
    ["killTask", { id: 5 }, 400, /wrong type/],
    ["killTask", { id: { toString: 1 } }, 400, /wrong type/],
    ["listTasks", { query: { states: "TASK_RUNNING" } }, 400, /wrong type/],
    ["listTasks", { query: { states: [null] } }, 400, /wrong type|not a state/],
    ["listTasks", { query: { after: "{" } }, 400, /cursor/],
    ["revoke", { target: { $case: "everything", value: "" } }, 400, /revoke\.target/],
  ];
  for (const [name, value, status, message] of cases) {
    const { code, json, headers } = await call(admin, cluster.leader, name, value);
    t.is(code, status, name);
    t.regex(json.message, message);
    t.is(json.code, status === 404 ? "not_found" : "invalid");
    t.is(headers!["x-content-type-options"], "nosniff");
  }
  t.is((await call(admin, cluster.leader, "getStatus", {}, { "Content-Type": "text/plain" })).code, 415);
  t.like(await admin.http(cluster.leader, "GET", "/mesarch/v1/operator/stepDown"), { code: 405, headers: { allow: "POST" } });
  t.is((await call(admin, cluster.leader, "getStatus", "\ufeff{}")).code, 200);
  t.true(cluster.leader.master.leading);
});

test.serial("64-bit integers are decimal strings in both directions", async (t) => {
  const unavailability = { start: { nanoseconds: "4102444800000000001" } };
  const schedule = { windows: [{ machineIds: [{ hostname: "other" }], unavailability }] };
  t.like(await call(admin, cluster.leader, "updateMaintenanceSchedule", { schedule }), { code: 200 });
  const { json } = await call(admin, cluster.leader, "getMaintenanceSchedule");
  t.deepEqual(json.answer.value.windows[0].unavailability, unavailability);
});

test.serial("a 401 does not make the browser ask for a password", async (t) => {
  const origin = `https://127.0.0.1:${cluster.standby.http}`;
  for (const headers of [{}, { Authorization: "Bearer nonsense" }]) {
    t.like(await call(cluster.caller("anybody"), cluster.leader, "getStatus", {}, { ...headers, Origin: origin }), {
      code: 401,
      json: { code: "unauthenticated" },
      headers: { "www-authenticate": 'Bearer realm="mesarch"', "access-control-allow-origin": origin },
    });
  }
});

test.serial("CORS allows the origins of the masters and no others, and never the browser's own credentials", async (t) => {
  const { leader, standby } = cluster;
  const preflight = (origin: string, path = "/mesarch/v1/operator/killTask") =>
    cluster.caller("anybody").http(leader, "OPTIONS", path, "", { Origin: origin, "Access-Control-Request-Method": "POST" });
  for (const origin of [`https://127.0.0.1:${standby.http}`, `https://localhost:${standby.http}`]) {
    const { code, headers } = await preflight(origin);
    t.like({ code, ...headers }, { code: 200, "access-control-allow-origin": origin, "access-control-allow-credentials": undefined });
    t.like(await call(admin, leader, "getStatus", {}, { Origin: origin }), { code: 200, headers: { "access-control-allow-origin": origin } });
    // The Mesos API stays closed to every other origin.
    t.is((await admin.http(leader, "POST", "/api/v1", '{"type":"GET_HEALTH"}', { Origin: origin })).code, 403);
    t.is((await preflight(origin, "/api/v1")).headers!["access-control-allow-origin"], undefined);
  }
  const others = [
    "null",
    "https://evil.example",
    `http://127.0.0.1:${standby.http}`,
    "https://127.0.0.1:1",
    `https://127.0.0.1:${standby.http}.evil.example`,
  ];
  for (const origin of others) {
    for (const { code, headers } of [await preflight(origin), await call(admin, leader, "setWeight", { role: "r", weight: 2 }, { Origin: origin })]) {
      t.deepEqual([code, headers!["access-control-allow-origin"]], [403, undefined], origin);
    }
    t.is((await admin.http(leader, "GET", "/mesarch/v1/session", "", { Origin: origin })).headers!["access-control-allow-origin"], undefined);
  }
});

test.serial("the session document lists what each caller may do, and nothing of the cluster before login", async (t) => {
  const describe = async (kind: TestCaller["kind"]) =>
    JSON.parse((await cluster.caller(kind).http(cluster.standby, "GET", "/mesarch/v1/session")).text);
  t.like(await describe("admin"), { master: "m2", leader: "m1", allowsDrills: true, caller: { kind: "admin" }, may: { stepDown: "all" } });
  t.like(await describe("viewer"), { may: { viewTask: "all", accessSandbox: "some", killTask: undefined, drainAgent: undefined } });
  t.like(await describe("framework"), { may: { killTask: "some" } });
  t.deepEqual(
    (await describe("viewer")).masters.map(({ origin }) => origin),
    [cluster.leader, cluster.standby].map(({ http }) => `https://127.0.0.1:${http}`),
  );
  for (const kind of ["anybody", "agent"] as const) {
    const { may, masters, clusterId } = await describe(kind);
    t.deepEqual([may, masters, clusterId], [{}, [], ""]);
    t.is((await cluster.caller(kind).http(cluster.leader, "GET", "/mesarch/v1/operator/events")).code, kind === "agent" ? 403 : 401);
  }
});
