/** Which identity the users and the connections of a run get. The test of real packets is tenant-connections.test.ts. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { findHostUser } from "../../../src/agent/containers/host/account.ts";
import { NestedContainers } from "../../../src/agent/nested/nested-containers.ts";
import { ANONYMOUS } from "../../../src/agent/networks/isolation/labels.ts";
import { RunUsers } from "../../../src/agent/networks/isolation/run-users.ts";
import { userIdentities } from "../../../src/agent/networks/isolation/senders.ts";
import { uidOfRun } from "../../../src/agent/networks/isolation/user-ids.ts";
import { probeOf } from "../../../src/agent/runs/probe.ts";
import { runSpecOf } from "../../../src/agent/runs/run-spec.ts";
import { systemRandom } from "../../../src/util/async/system-random.ts";
import { TaskAccepted } from "../../../src/wire/gen/mesarch/v1/checkpoint.ts";
import { ContainerInfo_Type, Value_Type } from "../../../src/wire/gen/mesos/v1/mesos.ts";

function temporaryDirectory(t): string {
  const directory = mkdtempSync(join(tmpdir(), "run-users-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  return directory;
}

test("25.1 the users of a run have its owner's identity while it lives, and none until it is forgotten", async (t) => {
  const options = { usersFile: join(temporaryDirectory(t), "users"), sandbox: () => "/nonexistent" };
  const runs = new Map([["run", true]]);
  const subject = { policy: { identity: { owner: "bob", groups: ["/"] } }, isRunning: true, hasOwnNetwork: false };
  const subjects = { get: (id) => (runs.has(id) ? subject : undefined), living: () => [...runs.keys()].filter((id) => runs.get(id)) };
  const identities = async (users: RunUsers) => Object.fromEntries(userIdentities(await users.claims(subjects), []));
  const users = new RunUsers(options);
  users.setOwn("run", 1);
  await users.addFurther("run", 2, subjects);
  t.deepEqual(await identities(users), { 1: '["bob"]', 2: '["bob"]' });
  t.deepEqual(await identities(new RunUsers(options)), { 2: '["bob"]' });
  {
    using _hold = users.hold(2, { owner: "ads", groups: [] });
    t.deepEqual(await identities(users), { 1: '["bob"]', 2: ANONYMOUS });
    runs.set("run", false);
    t.deepEqual(await identities(users), { 1: ANONYMOUS, 2: '["ads"]' });
  }
  runs.clear();
  t.deepEqual(await identities(users), {});
});

test("25.1 a user that an image names is known before the start, by the uid that it gets", async (t) => {
  const [layer, { uid }] = [temporaryDirectory(t), await findHostUser("daemon")];
  mkdirSync(join(layer, "etc"));
  writeFileSync(join(layer, "etc/passwd"), `app:x:${uid}:1::/:\nnobody:x:${uid}:1::/:\nother:x:4242:1::/:\n`);
  const uidOf = (user: string, grant?) => uidOfRun({ user, grant, container: { root: { layers: [layer] } } });
  const grant = { users: ["daemon"] };
  t.deepEqual(
    [await uidOf("app", grant), await uidOf("nobody", grant), await uidOf("other", grant), await uidOf("other")],
    [uid, uid, undefined, 4242],
  );
});

test("25.1 the user of a nested container has its identity before its fetcher or its command starts", async (t) => {
  const events: string[] = [];
  let isRunning = true;
  const nested = await NestedContainers.open({
    containers: { list: async () => [], watch: () => {}, remove: async () => {}, start: async ({ user }) => void events.push(`start ${user}`) },
    taskOf: (id) => (id === "task" ? { isRunning, user: "daemon", grant: { users: ["daemon"] }, tenant: { owner: "bob" } } : undefined),
    sandboxes: { path: () => "", show: async () => {}, forgotten: async () => {} },
    fetcher: { fetch: async ({ user, tenant }) => void events.push(`fetch ${user} ${tenant.owner}`) },
    isolateUser: async (runId, user, fetches) => {
      if (user === "late") return void (isRunning = false);
      if (user === "games") throw new Error("no rules");
      events.push(`isolate ${runId} ${user} ${fetches}`);
    },
    signal: new AbortController().signal,
    random: systemRandom,
  });
  const launch = (name: string, command) => nested.launch({ name, command: { uris: [], ...command } });
  await launch("task.a", { user: "bin" });
  await launch("task.a.b", { uris: [{ value: "http://server/" }] });
  await t.throwsAsync(launch("task.c", { user: "games" }), { message: "no rules" });
  for (const uris of [[], [{ value: "http://server/" }]]) {
    isRunning = true;
    await t.throwsAsync(launch("task.d", { user: "late", uris }), { message: /is not running|killed before/ });
  }
  t.deepEqual(events, ["isolate task bin false", "start bin", "isolate task bin true", "fetch bin bob", "start bin"]);
});

test("25.7 the agent connects for a restricted run as its owner, and for a service's container as its project", (t) => {
  const launch = (labels: Record<string, string>, more = {}, grant: object | null = {}) => {
    const all = Object.entries({ ...labels, "mesarch.owner": "ads" }).map(([key, value]) => ({ key, value }));
    return TaskAccepted.fromPartial({ grant, task: { taskId: { value: "t" }, command: {}, labels: { labels: all }, ...more } });
  };
  const tenantOf = (...args) => runSpecOf(launch(...args), "", "", undefined).tenant;
  const boxed = { container: { type: ContainerInfo_Type.MESOS, networkInfos: [{ name: "cluster" }] } };
  const [instance, owner] = [{ "mesarch.instance": "/team/shop/web #0" }, { owner: "ads", groups: [] }];
  t.deepEqual([tenantOf({}), tenantOf({}, boxed), tenantOf(instance), tenantOf(instance, {}, null)], [owner, owner, owner, undefined]);
  for (const grant of [{}, null]) t.deepEqual(tenantOf(instance, boxed, grant).groups, ["/team/shop"]);
  t.deepEqual(tenantOf({ "mesarch.instance": "/db #0 (copy)", "mesarch.copy": "{}" }).groups, ["/"]);

  const resources = [{ name: "ports", type: Value_Type.RANGES, ranges: { range: [{ begin: 31_000n, end: 31_000n }] } }];
  const checked = (port: number) => probeOf({ which: "health", task: launch({}, { resources, healthCheck: { http: { port } } }) }, "", "").tenant;
  t.deepEqual([checked(31_000), checked(2375)], [{ identity: owner, ownPort: 31_000 }, { identity: owner }]);
});
