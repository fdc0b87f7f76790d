import test from "ava";
import { identityOf, INTERNAL_NETWORK_LABEL, type PoliciesResponse } from "../../../../../src/core/model/network/network-policy.ts";
import { policiesForAgent } from "../../../../../src/frameworks/services/features/isolation/agent-endpoint.ts";
import { backupAppOf } from "../../../../../src/frameworks/services/features/backups/backup-task.ts";
import { oneOffAppOf } from "../../../../../src/frameworks/services/launch/one-off.ts";
import { notifyWatchers } from "../../../../../src/frameworks/services/machine-access.ts";
import { putSecret } from "../../../../../src/frameworks/services/machine/secrets/secrets.ts";
import { remove } from "../../../../../src/frameworks/services/machine/commands/commands.ts";
import { startOneOff } from "../../../../../src/frameworks/services/machine/tasks/one-offs.ts";
import { rememberGroups } from "../../../../../src/frameworks/services/features/isolation/machine/joined-groups.ts";
import { AgentPolicies } from "../../../../../src/frameworks/services/features/isolation/agent-policies.ts";
import { admits } from "../../../../../src/frameworks/services/features/isolation/policies.ts";
import { PolicyFeed, policyFeedOf } from "../../../../../src/frameworks/services/features/isolation/policy-feed.ts";
import { memoized } from "../../../../../src/util/base/memoized.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";
import { startApi } from "../../api/in-process.ts";
import { app } from "../../definitions.ts";
import { SimulatedCluster } from "../../driver.ts";

const NETWORK = { networks: [{ name: "cluster" }] };

class FeedCluster extends SimulatedCluster {
  readonly feedClock = new ManualClock();
  readonly #accessTo = memoized((machine) => ({ clock: this.feedClock, read: (run) => machine.command(this.now, run), watchers: new Set() }));

  get feed(): PolicyFeed {
    return policyFeedOf(this.#accessTo(this.machine));
  }

  deploy(id: string, fields = {}): void {
    this.apply({ id, ...NETWORK, ...fields }, { force: true });
    this.run(5_000);
  }

  /** The result gets its `response` when the poll ends. */
  poll(agentId: string, revision?: string): { response?: PoliciesResponse } {
    const result = {};
    void this.feed.poll({ agentId, revision }, new AbortController().signal).then((response) => Object.assign(result, { response }));
    return result;
  }

  async flush(): Promise<void> {
    notifyWatchers(this.#accessTo(this.machine));
    this.feedClock.advance(1_000);
    await new Promise(setImmediate);
  }

  async fetch(agentId: string): Promise<PoliciesResponse> {
    const poll = this.poll(agentId);
    await this.flush();
    return poll.response;
  }

  async policyOf({ info }) {
    const { policies } = await this.fetch(info.agentId.value);
    return policies.find(({ taskIds }) => taskIds.includes(info.taskId.value))?.policy;
  }
}

const groupsAtLaunch = ({ info }) => info.container.networkInfos[0].groups;
const isInternalAtLaunch = ({ info }) => info.labels.labels.some(({ key }) => key === INTERNAL_NETWORK_LABEL);

test("an agent gets the policies of its own containers, and of no others", async (t) => {
  const cluster = new FeedCluster(2);
  cluster.deploy("/shop/db", { instances: 2, constraints: [["hostname", "UNIQUE"]] });
  cluster.deploy("/shop/plain", { networks: [{ mode: "host" }] });
  for (const { info } of cluster.liveTasks("/shop/db")) {
    const { policies } = await cluster.fetch(info.agentId.value);
    t.deepEqual(policies, [{ taskIds: [info.taskId.value], policy: { identity: identityOf("services", ["/shop"]), peers: [] } }]);
  }
  t.deepEqual((await cluster.fetch("unknown")).policies, []);
});

test("a poll ends at a change of the agent's policies, and neither at another change nor at a takeover", async (t) => {
  const cluster = new FeedCluster(1);
  cluster.deploy("/shop/db");
  const agentId = cluster.liveTasks()[0].info.agentId.value;
  const { revision } = await cluster.fetch(agentId);
  cluster.takeOver();
  cluster.run(5_000);
  const poll = cluster.poll(agentId, revision);
  await cluster.flush();
  cluster.deploy("/blog/web", { instances: 0 });
  await cluster.flush();
  t.is(poll.response, undefined);
  cluster.deploy("/blog/web", { instances: 0, networkGroups: ["/blog", "/shop"] });
  await cluster.flush();
  t.deepEqual(poll.response.policies[0].policy.peers, [identityOf("services", ["/blog", "/shop"])]);
  cluster.command((state) => remove(state, "/blog/web", {}));
  cluster.run(5_000);
  t.is((await cluster.fetch(agentId)).revision, revision);
});

test("a change of the fields restarts nothing, and reaches running and later instances", async (t) => {
  const cluster = new FeedCluster(1);
  cluster.deploy("/shop/db");
  const [first] = cluster.liveTasks();
  t.deepEqual([groupsAtLaunch(first), isInternalAtLaunch(first)], [["/shop"], false]);
  cluster.deploy("/shop/db", { networkGroups: ["back"], outbound: false });
  t.deepEqual(cluster.liveTasks(), [first]);
  t.deepEqual(await cluster.policyOf(first), { identity: identityOf("services", ["back"]), peers: [], isInternal: true });
  cluster.crash(first);
  cluster.run(10_000);
  const [second] = cluster.liveTasks();
  t.deepEqual([groupsAtLaunch(second), isInternalAtLaunch(second)], [["back"], true]);
});

test("an old instance keeps its groups until a rollout has replaced it", async (t) => {
  const cluster = new FeedCluster(1);
  const checked = { healthChecks: [{ protocol: "COMMAND", command: { value: "true" }, maxConsecutiveFailures: 0 }] };
  cluster.deploy("/shop/db", { networkGroups: ["old"] });
  cluster.deploy("/shop/web", { ...checked, networkGroups: ["old"] });
  const [[db], [old]] = [cluster.liveTasks("/shop/db"), cluster.liveTasks("/shop/web")];
  cluster.deploy("/shop/web", { ...checked, cmd: "sick", networkGroups: ["new"], outbound: false });
  const next = cluster.liveTasks("/shop/web").find((task) => task !== old);
  const [ofDb, ofOld, ofNext] = [await cluster.policyOf(db), await cluster.policyOf(old), await cluster.policyOf(next)];
  t.deepEqual([admits(ofDb, ofOld.identity), admits(ofDb, ofNext.identity), admits(ofNext, ofOld.identity)], [true, false, true]);
  t.deepEqual([ofOld.isInternal, ofNext.isInternal], [undefined, true]);
  cluster.deploy("/shop/web", { ...checked, cmd: "works", networkGroups: ["new"] });
  cluster.run(30_000);
  t.deepEqual((await cluster.policyOf(db)).peers, []);
});

test("an old instance does not return to a group that it has left when old versions are deleted", async (t) => {
  const cluster = new FeedCluster(1, { keptVersions: 2 });
  const checked = { healthChecks: [{ protocol: "COMMAND", command: { value: "true" }, maxConsecutiveFailures: 0 }] };
  cluster.deploy("/shop/web", { ...checked, networkGroups: ["left"] });
  const [old] = cluster.liveTasks();
  cluster.deploy("/shop/web", { ...checked, networkGroups: ["kept"] });
  for (let i = 0; i < 5; i += 1) cluster.deploy("/shop/web", { ...checked, cmd: "sick", env: { TRY: `${i}` }, networkGroups: ["new"] });
  t.deepEqual((await cluster.policyOf(old)).identity.groups, ["kept", "new"]);
});

test("release steps and one-off commands get the policy of their service, also after a takeover", async (t) => {
  const cluster = new FeedCluster(1);
  await cluster.fetch("any");
  cluster.deploy("/shop/api", { networkGroups: ["a", "c"], instances: 0 });
  cluster.deploy("/shop/web", { networkGroups: ["a", "b"], releaseStep: { cmd: "migrate" } });
  const { app: definition, version } = cluster.service("/shop/web");
  const command = { cmd: "repair", tty: false, timeLimitSeconds: 600 };
  cluster.command((state) => startOneOff(state, { ...command, app: oneOffAppOf(definition, command), version }));
  cluster.run(2_000);
  const tasks = cluster.liveTasks("/shop/web");
  t.deepEqual(tasks.map(({ info }) => info.command.value).sort(), ["migrate", "repair"]);
  const expected = { identity: identityOf("services", ["a", "b"]), peers: [identityOf("services", ["a", "c"])] };
  for (const task of tasks) t.deepEqual([groupsAtLaunch(task), await cluster.policyOf(task)], [["a", "b"], expected]);
  cluster.takeOver();
  cluster.run(90_000);
  for (const task of tasks) t.deepEqual(await cluster.policyOf(task), expected);
});

test("the query of a service's backups is in its project's group, and has outbound connections", async (t) => {
  const cluster = new FeedCluster(1);
  cluster.command((state) => putSecret(state, "", "key", Buffer.from("value")));
  const backup = { repository: "s3:https://s3.example/bucket", secrets: { password: "key", accessKeyId: "key", secretAccessKey: "key" } };
  const container = { type: "MESOS", volumes: [{ containerPath: "data", mode: "RW", persistent: { size: 10 } }] };
  cluster.deploy("/shop/store");
  cluster.deploy("/shop/db", { instances: 0, networkGroups: ["back"], outbound: false, container, durability: { copies: 0, backup } });
  const { app: definition, version } = cluster.service("/shop/db");
  const request = { app: backupAppOf(definition, { action: "list" }), version, timeLimitSeconds: 60, isForBackups: true };
  const { taskId } = cluster.command((state) => startOneOff(state, request));
  cluster.run(2_000);
  const query = cluster.tasks.get(taskId);
  const { identity, isInternal } = await cluster.policyOf(query);
  t.deepEqual([identity.groups, groupsAtLaunch(query)], Array(2).fill(["/shop", "back"]));
  t.deepEqual([isInternal, isInternalAtLaunch(query)], [undefined, false]);
  t.true(admits(await cluster.policyOf(cluster.liveTasks("/shop/store")[0]), identity));
});

test("services admit a job with several groups, also after a takeover, and the list of such jobs is bounded", async (t) => {
  const cluster = new FeedCluster(1);
  cluster.deploy("/shop/db", { networkGroups: ["a"] });
  const [db] = cluster.liveTasks();
  t.deepEqual((await cluster.policyOf(db)).peers, []);
  cluster.command((state) => rememberGroups(state, "", ["a", "b"]));
  cluster.command((state) => rememberGroups(state, "eve", ["a", "c"]));
  t.deepEqual((await cluster.policyOf(db)).peers, [identityOf("services", ["a", "b"])]);
  cluster.takeOver();
  cluster.run(5_000);
  t.deepEqual((await cluster.policyOf(db)).peers, [identityOf("services", ["a", "b"])]);
  for (let i = 0; i < 100; i += 1) cluster.command((state) => rememberGroups(state, "", ["a", `g${i}`]));
  t.is((await cluster.policyOf(db)).peers.length, 64);
});

function placed(owner: string, id: string, fields = {}) {
  return [{ member: { owner, app: app({ id, ...NETWORK, ...fields }) }, tasks: [{ taskId: id, agentId: "a" }] }];
}

test("the work for a change does not grow with the cluster", (t) => {
  const [small, large] = [10, 1_000].map((count) => {
    const policies = new AgentPolicies();
    for (let i = 0; i < count; i += 1) policies.set(`/p${i}/web`, placed("ann", `/p${i}/web`));
    Array.from(policies.refresh());
    policies.set("/p0/db", placed("ann", "/p0/db", { networkGroups: ["/p0", "back"] }));
    return Array.from(policies.refresh()).length;
  });
  t.is(large, small);
});

test("one owner's large policies neither enlarge a response without bound nor cost another owner its peers", (t) => {
  const policies = new AgentPolicies();
  for (let i = 0; i < 200; i += 1) policies.set(`/bob/s${i}`, placed("bob", `/bob/s${i}`, { networkGroups: ["all", `${"x".repeat(190)}${i}`] }));
  policies.set("/shop/db", placed("ann", "/shop/db", { allowFrom: ["/reports"] }));
  Array.from(policies.refresh());
  const response = policies.responseFor("a");
  t.true(JSON.stringify(response).length < 1.2 * 1024 * 1024);
  t.deepEqual(response.policies.find(({ taskIds }) => taskIds[0] === "/shop/db").policy.peers, [identityOf("ann", ["/reports"])]);
});

test("short names do not let an owner put more peers into a host's rules", (t) => {
  const policies = new AgentPolicies();
  for (let i = 0; i < 200; i += 1) policies.set(`/bob/s${i}`, placed("bob", `/bob/s${i}`, { networkGroups: ["a", `g${i}`] }));
  Array.from(policies.refresh());
  const peers = policies.responseFor("a").policies.flatMap(({ policy }) => policy.peers).length;
  t.true(peers > 7_900 && peers <= 8_192, String(peers));
});

test("only an active instance with a master sends policies", async (t) => {
  const { context, session } = await startApi(t);
  const request = { method: "POST", body: Buffer.from('{"agentId":"a"}'), signal: new AbortController().signal };
  t.deepEqual(JSON.parse((await policiesForAgent(context.services, request)).body).policies, []);
  await t.throwsAsync(policiesForAgent(undefined, request), { code: "unavailable" });
  session.leader = undefined;
  await t.throwsAsync(policiesForAgent(context.services, request), { code: "unavailable" });
});
