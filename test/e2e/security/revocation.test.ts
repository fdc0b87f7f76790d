/** Revocation and changed rights with real masters and a real agent (1.7 to 1.9). */
import { existsSync, readFileSync } from "node:fs";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import type { IncomingMessage } from "node:http";
import { Agent, request, type RequestOptions } from "node:https";
import { tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { renew } from "../../../src/security/enrolment.ts";
import { loadIdentity } from "../../../src/security/identity-file.ts";
import { commandTask, OperatorClient, taskStateName } from "../../../src/sdk/index.ts";
import { restoreData, saveData } from "../../support/clusters/etcd-backup.ts";
import { eventually } from "../../support/time/eventually.ts";
import { TestScheduler } from "../../support/test-scheduler.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";
import { ownCluster } from "../own-cluster.ts";

type Options = Omit<RequestOptions, "headers"> & { headers?: Record<string, string> };

const portOf = (address: string): number => Number(address.split(":").at(-1));
const bearer = (token: string): Options => ({ headers: { authorization: `Bearer ${token}` } });

function send(port: number, path: string, options: Options, body?: object): Promise<IncomingMessage> {
  const headers = { "Content-Type": "application/json", ...options.headers };
  return new Promise((resolve, reject) => {
    const all = { host: "127.0.0.1", port, path, method: body ? "POST" : "GET", rejectUnauthorized: false, agent: false, ...options, headers };
    request(all, (response) => resolve(response.on("error", () => {})))
      .on("error", reject)
      .end(body && JSON.stringify(body));
  });
}

/** The status of a request that viewers may make; 0 if there is no response. */
const statusAt = (port: number, options: Options): Promise<number> =>
  send(port, "/flags", options).then(
    (response) => response.resume().statusCode!,
    () => 0,
  );

async function securedCluster(t: ExecutionContext) {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-revocation-"));
  t.teardown(() => rm(directory, { recursive: true }));
  const file = (name: string): string => join(directory, name);
  await writeFile(file("key"), "0123456789abcdef".repeat(4));
  const [agentPort, agentHttp, ...httpPorts] = (await freePorts(4)) as [number, number, number, number];
  const masterFlags = [`--authority-key=${file("key")}`, "--require-security", "--http-relay", `--audit-log=${file("audit")}`];
  const agentFlags = [`--http-port=${agentHttp}`, "--require-security", `--join-token=${file("join")}`];
  const cluster = await ownCluster(t, { masters: 2, agents: 0, etcd: { members: 1 }, masterFlags, agentFlags, httpPorts, wait: false });
  const run = async (...args: string[]): Promise<string> => {
    const { code, out, err } = await cluster.command(...args);
    if (code !== 0) throw new Error(`${args.slice(0, 2).join(" ")} exited with ${code}: ${err}`);
    return out.trim();
  };
  const admin = (...args: string[]): Promise<string> => run(...args, `--identity=${file("ann")}`);
  const store = `--etcd-endpoints=${cluster.etcd.endpoints.join(",")}`;
  const login = (name: string, token: string): Promise<string> => run("login", `--identity=${file(name)}`, token);
  const firstLogin = async (): Promise<string> => login("ann", await run("token", "create", "admin", "ann", `--authority-key=${file("key")}`, store));
  await eventually("the first admin", () =>
    firstLogin().then(
      () => true,
      () => false,
    ),
  );
  await writeFile(file("join"), await admin("token", "create", "agent"));
  const operator = new OperatorClient({ masters: cluster.addresses, identity: file("ann"), timeoutMs: WAIT_TIMEOUT_MS });
  t.teardown(() => operator.close());
  const startAgent = () => cluster.agent("a1", agentPort).start();
  const agent = startAgent();
  const hasAgents = (count: number) => eventually(`${count} agents`, async () => (await operator.status()).agentsConfirmed === count);
  await hasAgents(1);
  await eventually("a standby", async () => (await operator.status()).masters === 2);
  const certificate = (name: string): Options => {
    const { key, chain: cert } = loadIdentity(file(name))!;
    const keptAlive = new Agent({ keepAlive: true });
    t.teardown(() => keptAlive.destroy());
    return { key, cert, agent: keptAlive };
  };
  const idOf = async (noun: string, name: string): Promise<string> => {
    const find = async () => JSON.parse(await admin(noun, "list", "-o", "json")).items.findLast(({ principal }) => principal === name);
    return (await eventually(`${noun} of ${name}`, find)).id;
  };
  const everywhere = (code: number, options: Options, ports = [agentHttp, ...httpPorts]) =>
    eventually(`status ${code}`, async () => (await Promise.all(ports.map((port) => statusAt(port, options)))).every((each) => each === code));
  return { cluster, file, admin, login, operator, agent, startAgent, hasAgents, certificate, idOf, everywhere, agentHttp, httpPorts };
}

test.serial("1.8, 1.9: revocations apply at masters and agents, and survive failover and a restart without masters", async (t) => {
  const { cluster, file, admin, login, operator, agent, startAgent, hasAgents, certificate, idOf, everywhere, agentHttp } = await securedCluster(t);
  const [bobsToken, evesToken] = [await admin("token", "create", "operator", "bob"), await admin("token", "create", "viewer", "eve")];
  await login("bob", bobsToken);
  await login("eve", evesToken);
  const [bob, eve, original] = [certificate("bob"), certificate("eve"), loadIdentity(file("bob"))!];
  const renewed = await renew(cluster.addresses, original);
  for (const each of [bob, eve, bearer(evesToken)]) await everywhere(200, each);
  const bobsId = await idOf("identity", "bob");
  t.regex((await cluster.command("identity", "revoke", bobsId, `--identity=${file("bob")}`)).err, /operator 'bob' may not revoke/);
  t.regex((await cluster.command("token", "revoke", await idOf("token", ""), `--identity=${file("ann")}`)).err, /would disconnect every agent/);

  const tokenId = await idOf("token", "bob");
  t.is(
    await operator.revokeIdentity(bobsId),
    `identity ${bobsId} is revoked, but its token can still be used to log in: see mesarch token revoke ${tokenId}`,
  );
  for (const each of [bob, { key: renewed.key, cert: renewed.chain }]) await everywhere(401, each);
  await t.throwsAsync(renew(cluster.addresses, original), { message: `identity ${bobsId} was revoked` });
  await everywhere(200, eve);
  const entry = new RegExp(`"principal":"ann".*"what":"revoke".*${bobsId}.*"code":200`);
  await eventually("the audit entry", () => entry.test(readFileSync(file("audit"), "utf8")));

  // The agent misses this revocation and a change of the leader.
  await agent.end("SIGTERM");
  await admin("token", "revoke", await idOf("token", "eve"));
  await operator.stepDown();
  let running = startAgent();
  for (const each of [eve, bearer(evesToken)]) await everywhere(401, each);
  const states = (await operator.identities()).credentials.map(({ kind, revoked }) => [kind, revoked]);
  t.deepEqual(states.sort(), [
    ["admin", false],
    ["agent", false],
    ["operator", true],
    ["viewer", true],
  ]);

  await admin("identity", "revoke", "--principal", "bob");
  await everywhere(401, bearer(bobsToken));
  const next = await admin("token", "create", "operator", "bob");
  await login("bob", next);
  for (const each of [certificate("bob"), bearer(next)]) await everywhere(200, each);
  await admin("token", "revoke");
  await everywhere(401, bearer(next));

  // A revoked agent is disconnected, and returns as the same agent with a new token.
  await hasAgents(1);
  const { principal, agentId } = (await operator.identities()).credentials.at(-1)!;
  await operator.revokePrincipal(principal);
  await hasAgents(0);
  await writeFile(file("join"), await admin("token", "create", "agent"));
  await running.end("SIGTERM");
  running = startAgent();
  await hasAgents(1);
  t.like((await operator.identities()).credentials.at(-1), { principal, agentId, revoked: false });

  await cluster.kill(...cluster.masters);
  await running.end("SIGTERM");
  startAgent();
  await everywhere(200, certificate("bob"), [agentHttp]);
  for (const each of [bob, eve, bearer(next)]) t.is(await statusAt(agentHttp, each), 401);
});

test.serial("1.7: streams end with their credentials, tasks keep running, and each call is judged by its own credentials", async (t) => {
  const { cluster, file, admin, login, operator, certificate, idOf, httpPorts } = await securedCluster(t);
  const frameworkToken = (name: string, ...grant: string[]): Promise<string> => admin("token", "create", "framework", name, ...grant);
  await login("ads", await frameworkToken("ads", `--user=${userInfo().username}`));
  const ads = await TestScheduler.start(cluster.addresses, { identity: file("ads"), failoverTimeoutSeconds: 0 });
  t.teardown(() => ads.close());
  await ads.launch([cluster.witnesses.task("service")]);
  await ads.until("service", "TASK_RUNNING");
  const stolen = await idOf("identity", "ads");
  await login("ads", await frameworkToken("ads", `--user=${userInfo().username}`));
  await admin("identity", "revoke", stolen);
  await ads.untilEvent("disconnected");
  await ads.launch([cluster.witnesses.task("second")]);
  await ads.until("second", "TASK_RUNNING");
  t.is(taskStateName((await operator.task("service")).shownState), "TASK_RUNNING");
  await ads.close();

  const leaderAt = cluster.masters.findIndex(({ address }) => portOf(address) === portOf(operator.leader!.address));
  const standby = httpPorts[1 - leaderAt]!;
  await login("web", await frameworkToken("web", "--role=web", "--user=daemon"));
  const subscribe = { framework_info: { name: "web", user: "daemon", role: "web" } };
  const stream = await send(standby, "/api/v1/scheduler", certificate("web"), { type: "SUBSCRIBE", subscribe });
  let text = "";
  stream.on("data", (chunk) => (text += chunk));
  const events = (): any[] => text.split(/\d+\n/).flatMap((record) => (record.endsWith("}") ? [JSON.parse(record)] : []));
  const offer = (await eventually("an offer", () => events().find(({ offers }) => offers))).offers.offers[0];
  const launch = async (token: string): Promise<number | undefined> => {
    const resources = [
      { name: "cpus", type: "SCALAR", scalar: { value: 0.1 } },
      { name: "mem", type: "SCALAR", scalar: { value: 32 } },
    ];
    const task = { name: "t", task_id: { value: "t" }, agent_id: offer.agent_id, resources, command: { value: "true" } };
    const accept = { offer_ids: [offer.id], operations: [{ type: "LAUNCH", launch: { task_infos: [task] } }] };
    const headers = { ...bearer(token).headers, "Mesos-Stream-Id": stream.headers["mesos-stream-id"]! };
    return (await send(standby, "/api/v1/scheduler", { headers }, { type: "ACCEPT", framework_id: offer.framework_id, accept })).resume().statusCode;
  };
  t.is(await launch(await frameworkToken("web", "--role=other", "--user=daemon")), 403);
  t.is(await launch(await frameworkToken("web", "--role=web", "--user=nobody")), 202);
  t.like((await eventually("an update", () => events().find(({ update }) => update))).update.status, { reason: "REASON_TASK_UNAUTHORIZED" });

  await admin("identity", "revoke", await idOf("identity", "web"));
  await eventually("the relayed stream has ended in order", () => stream.complete);
  const web = async () => (await operator.frameworks()).find(({ record }) => record?.principal === "web")?.record;
  t.like(await eventually("the framework is disconnected", async () => (await web())?.standing?.$case !== "subscribed" && web()), {
    lostByMaster: true,
  });
});

test.serial("1.7: an exec session and a followed log end with their identity, and the CLI and SDK report the cause", async (t) => {
  const { cluster, file, admin, login, idOf } = await securedCluster(t);
  await login("ads", await admin("token", "create", "framework", "ads", `--user=${userInfo().username}`));
  const ads = await TestScheduler.start(cluster.addresses, { identity: file("ads") });
  t.teardown(() => ads.close());
  await ads.launch([commandTask({ id: "service", command: "echo started; exec sleep 600", cpus: 0.1, mem: 64 })]);
  await ads.until("service", "TASK_RUNNING");
  await login("bob", await admin("token", "create", "admin", "bob"));
  const id = await idOf("identity", "bob");
  const asBob = `--identity=${file("bob")}`;
  using bob = new OperatorClient({ masters: cluster.addresses, identity: file("bob"), timeoutMs: WAIT_TIMEOUT_MS });
  const log = bob.logs("service", { follow: true });
  t.is(Buffer.from((await log.next()).value!.data).toString(), "started\n");
  const session = cluster.command("task", "exec", asBob, "service", "--", `echo $$ > ${file("pid")}; exec sleep 600`);
  // The shell creates the file before it writes the pid.
  const pid = await eventually("the command has started", () => Number(readFileSync(file("pid"), "utf8")) || undefined);
  t.true(existsSync(`/proc/${pid}`));

  await admin("identity", "revoke", id);
  const cause = new RegExp(`identity ${id} was revoked`);
  await t.throwsAsync(log.next(), { code: "unauthenticated", message: cause });
  await t.throwsAsync(bob.status(), { code: "unauthenticated", message: cause });
  for (const { code, err } of [await session, await cluster.command("status", asBob)]) {
    t.not(code, 0);
    t.regex(err, cause);
  }
  await eventually("the command has ended", () => !existsSync(`/proc/${pid}`));
  t.like(await cluster.command("task", "exec", `--identity=${file("ann")}`, "service", "--", "echo", "running"), { code: 0, out: "running\n" });
});

test.serial("1.13: a revocation that a restore of etcd has lost returns from the agent's disk", async (t) => {
  const { cluster, file, admin, login, agent, startAgent, certificate, everywhere, httpPorts } = await securedCluster(t);
  await login("eve", await admin("token", "create", "viewer", "eve"));
  await saveData(cluster.etcd, file("backup"));
  await admin("identity", "revoke", "--principal=eve");
  await everywhere(401, certificate("eve"));
  await eventually("the agent's file", () => readFileSync(join(agent.workDirectory, "revocations"), "latin1").includes("eve"));
  await cluster.kill(...cluster.masters, agent);
  await restoreData(cluster.etcd, file("backup"));
  const restore = ["registry", "restore", "--yes", `--etcd-endpoints=${cluster.etcd.endpoints.join(",")}`];
  await eventually("the restore", async () => (await cluster.command(...restore)).code === 0);
  for (const master of cluster.masters) master.start();
  await everywhere(200, certificate("eve"), httpPorts);
  await login("new-eve", await admin("token", "create", "viewer", "eve"));
  startAgent();
  await everywhere(401, certificate("eve"));
  for (const port of httpPorts) t.is(await statusAt(port, certificate("new-eve")), 200);
});
