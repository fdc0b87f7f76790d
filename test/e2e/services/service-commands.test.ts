/** `mesarch service`, Marathon's API and DNS, with two instances of the services framework on a real cluster. */
import { Resolver } from "node:dns/promises";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import test from "ava";
import { stringify } from "yaml";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { eventually } from "../../support/time/eventually.ts";
import { ProcessCluster } from "../../support/clusters/process-cluster.ts";
import { startServices, webService } from "../../support/clusters/web-service.ts";

let cluster, active, standby;

test.before(async () => {
  // The tasks listen on their ports, so they need a range that the clusters of other tests do not offer.
  const resources = "cpus:4;mem:4096;disk:4096;ports:[32400-32699]";
  const agentFlags = [`--http-port=${(await freePorts(1))[0]}`];
  cluster = await ProcessCluster.start({ masters: 2, agents: 1, etcd: { members: 1 }, resources, agentFlags });
  active = await startServices(cluster);
  await active.process.logged("this instance is active");
  standby = await startServices(cluster);
});
test.afterEach.always(async (t) => t.passed || console.error([active, standby].flatMap(({ process }) => process.stderr.items).join("\n")));
test.after.always(() => cluster?.[Symbol.asyncDispose]());

const service = (...args) => cluster.command("service", ...args);
function file(content) {
  const path = join(cluster.directory, "definition.yaml");
  writeFileSync(path, typeof content === "string" ? content : stringify(content));
  return path;
}
function resolverOf({ dnsPort }) {
  const resolver = new Resolver({ timeout: 5_000 });
  resolver.setServers([`127.0.0.1:${dnsPort}`]);
  return resolver;
}
async function texts(name, instance = active) {
  const records = await resolverOf(instance).resolveSrv(`_http._tcp.${name}.services.mesarch`);
  return Promise.all(records.map(async ({ port }) => (await fetch(`http://127.0.0.1:${port}`)).text()));
}
async function api(method, path, body?) {
  const response = await fetch(`${standby.url}${path}`, { method, body: body && JSON.stringify(body) });
  return { status: response.status, headers: response.headers, body: (await response.json().catch(() => undefined)) as any };
}
const deployed = () => eventually("the end of all deployments", async () => (await api("GET", "/v2/deployments")).body.length === 0);

test.serial("apply waits for the rollout, and scale, dry run, update and rollback change what DNS lists", async (t) => {
  const refused = await service("apply", file(webService("shop/web", { instances: 2, colour: "red" })));
  t.not(refused.code, 0);
  t.regex(refused.err, /line \d+, column 1: colour: is unknown/);
  const applied = await service("apply", file(webService("shop/web", { instances: 2 })));
  t.like(applied, { code: 0, out: "/shop/web: create\n" });
  t.regex(applied.err, /\/shop\/web: 2\/2 ready\n$/);
  t.deepEqual(await texts("web.shop"), ["one", "one"]);
  t.deepEqual(await eventually("the standby's first answer", () => resolverOf(standby).resolve4("web.shop.marathon.mesos")), ["127.0.0.1"]);

  t.is((await service("scale", "shop/web", "1")).code, 0);
  const next = file(webService("shop/web", { env: { TEXT: "two" } }));
  t.is((await service("apply", next, "--dry-run")).out, "/shop/web: replace all instances\n  env.TEXT: (hidden) -> (hidden)\n");
  t.deepEqual(await texts("web.shop"), ["one"]);
  t.is((await service("apply", next)).code, 0);
  t.deepEqual(await texts("web.shop"), ["two"]);
  t.is((await service("rollback", "shop/web")).code, 0);
  // A standby repeats its previous answer while the active instance is slow to respond.
  await eventually("the standby lists the instance", async () => String(await texts("web.shop", standby)) === "one");
  t.regex((await service("list")).out, /\/shop\/web +healthy +1\/1 /);
});

test.serial("a version that keeps failing ends apply with exit code 1, and the old one keeps serving", async (t) => {
  const { code, err } = await service(
    "apply",
    file(webService("shop/web", { args: ["/bin/sh", "-c", "echo broken >&2; exit 3"], backoffSeconds: 0.3, backoffFactor: 1.5 })),
  );
  t.is(code, 1);
  t.regex(err, /keeps failing; the earlier version keeps serving[^]*mesarch service rollback \/shop\/web/);
  t.deepEqual(await texts("web.shop"), ["one"]);
  t.regex((await service("status", "shop/web")).out, /web: failing[^]*last failure: .*TASK_FAILED[^]* ready /);
  await eventually("the log of an attempt", async () => /^0 \| broken$/m.test((await service("logs", "shop/web", "--stderr")).out));
  t.is((await service("rollback", "shop/web")).code, 0);
});

test.serial("logs --since merges replaced and running instances by time, and --follow continues with a replacement", async (t) => {
  const talker = (text) => file({ id: "talker", cmd: `echo ${text} 1; echo ${text} 2; exec sleep 600`, cpus: 0.1, mem: 32, minReadySeconds: 0 });
  const logs = async (...args) => (await service("logs", "talker", ...args)).out;
  for (const text of ["old", "new"]) t.is((await service("apply", talker(text))).code, 0);
  t.is(await logs(), "0 | new 1\n0 | new 2\n");
  t.regex(await logs("--since=1h"), /^0 (\w{8}) \| old 1\n0 \1 \| old 2\n0 (?!\1)(\w{8}) \| new 1\n0 \2 \| new 2\n$/);
  const [, oldTime, newTime] = /^(\S+) old 2\n(\S+) new 2\n$/.exec(await logs("--since=1h", "--tail=1", "--instance=0", "-t"))!;
  t.true(Date.now() - 3_600_000 < Date.parse(oldTime) && oldTime < newTime && Date.parse(newTime) < Date.now());
  t.is(await logs(`--since=${newTime}`, "--tail=1", "--instance=0"), "new 2\n");
  const [{ launchId }] = (await api("GET", "/mesarch/v1/past-instances/talker")).body.instances;
  t.regex((await cluster.command("task", "logs", launchId, "-t", "--tail=1")).out, new RegExp(`^${oldTime} old 2\n$`));

  const following = cluster.cli("service", "logs", "talker", "--since=1h", "--tail=1", "--instance=0", "--follow");
  await eventually("the earlier lines", () => following.text.includes("new 2"));
  t.is((await service("apply", talker("last"))).code, 0);
  await eventually("the replacement's lines", () => following.text.includes("last 2"));
  t.is(following.text, "old 2\nnew 2\nlast 1\nlast 2\n");
  t.is((await service("remove", "talker")).code, 0);
  t.like(await following.exited, { code: 3 });
});

test.serial("status names the missing resource, and errors name the file and the position", async (t) => {
  const waiting = await service("apply", file({ id: "large", cmd: "true", cpus: 64 }), "--wait=1s");
  t.is(waiting.code, 124);
  await eventually("the reason", async () => /waiting \(instance 0\): .*cpus/.test((await service("status", "large")).out));
  t.is((await api("GET", "/v2/queue")).body.queue[0].app.id, "/large");
  t.is((await service("remove", "large")).code, 0);
  t.is((await service("status", "large")).code, 3);
  t.is((await service("remove", "/")).code, 64);
  t.regex((await service("apply", file("id: a\ncmd: 'true'\ncpus: many\n"))).err, /definition.yaml: line 3, column 7: cpus/);
  t.regex((await service("apply", file({ id: "web.shop", cmd: "true" }))).err, /same DNS name as \/shop\/web/);
});

test.serial("instances that name each other start, exec reaches each of them, and restart takes a group", async (t) => {
  const peers = {
    id: "peers",
    cmd: "sleep 600",
    instances: 2,
    cpus: 0.1,
    mem: 32,
    container: { volumes: [{ containerPath: "data", persistent: { size: 10 } }] },
    templates: [{ path: "ports", text: "{{port peers 0 default}} {{port peers 1 default}}" }],
  };
  t.like(await service("apply", file({ id: "ring", apps: [peers] })), { code: 0 });
  const { out: first } = await service("exec", "ring/peers", "--", "printenv", "PORT0");
  const { out: second } = await service("exec", "--instance=1", "ring/peers", "echo $PORT0");
  const expected = { code: 3, out: `${first.trim()} ${second.trim()}` };
  t.like(await service("exec", "ring/peers", "cat ports; touch marker; exit 3"), expected);
  t.regex((await service("exec", "--instance=2", "ring/peers", "true")).err, /\/ring\/peers has no running instance with index 2/);

  t.like(await api("POST", "/v2/apps/ring/restart"), { status: 404 });
  t.like(await service("restart", "ring"), { code: 0 });
  t.like(await service("exec", "ring/peers", "cat ports; test -e marker || exit 3"), expected);
  t.like(await service("remove", "ring"), { code: 0 });
});

test.serial("Marathon's API, called at the standby, manages apps, groups, tasks and deployments, and streams their events", async (t) => {
  const stream = (await fetch(`${standby.url}/v2/events`)).body!.pipeThrough(new TextDecoderStream()).getReader();
  t.teardown(() => stream.cancel());
  let events = (await stream.read()).value;
  const app = { id: "a", cmd: "sleep 600", cpus: 0.1, mem: 32, labels: { tier: "front" } };
  t.like(await api("POST", "/v2/apps", app), { status: 201, body: { id: "/a", instances: 1 } });
  t.is((await api("POST", "/v2/apps", app)).status, 409);
  t.like(await api("POST", "/v2/apps", { ...app, id: "b", cpus: -1 }), { status: 422, body: { details: [{ path: "/cpus" }] } });
  await deployed();
  t.is((await api("PUT", "/v2/apps//a?force=False", { instances: 2 })).status, 200);
  await deployed();
  const { apps } = (await api("GET", `/v2/apps/?embed=apps.tasks&label=${encodeURIComponent("tier in (front, back)")}`)).body;
  t.like(apps, [{ id: "/a", tasksRunning: 2, tasks: [{ state: "TASK_RUNNING" }, { appId: "/a" }] }]);
  t.is(apps.length, 1);
  t.is((await api("POST", "/v2/tasks/delete?scale=True", { ids: [apps[0].tasks[0].id] })).status, 200);
  await deployed();
  t.like((await api("GET", "/v2/apps/a")).body.app, { instances: 1, tasks: [{ id: apps[0].tasks[1].id }] });

  const { deploymentId } = (await api("PATCH", "/v2/apps/a", { cpus: 64 })).body;
  t.like(await api("PUT", "/v2/apps/a", { mem: 64 }), { status: 409, body: { deployments: [{ id: deploymentId }] } });
  t.is((await api("DELETE", `/v2/deployments/${deploymentId}`)).status, 200);
  await deployed();
  const { versions } = (await api("GET", "/v2/apps/a/versions")).body;
  t.is((await api("GET", `/v2/apps/a/versions/${versions[0]}`)).body.cpus, 0.1);

  t.is((await api("POST", "/v2/groups", { id: "g", apps: [app, { ...app, id: "b" }], groups: [{ id: "h", apps: [app] }] })).status, 201);
  await deployed();
  t.like((await api("GET", "/v2/groups/g/")).body, { apps: [{ id: "/g/a" }, { id: "/g/b" }], groups: [{ apps: [{ id: "/g/h/a" }] }] });
  t.is((await api("PUT", "/v2/groups/g", { apps: [app] })).status, 200);
  await deployed();
  t.is((await api("PUT", "/v2/groups/g", { scaleBy: 0 })).status, 200);
  await deployed();
  t.deepEqual(
    (await api("GET", "/v2/apps/g/*")).body.apps.map(({ id, instances }) => [id, instances]),
    [
      ["/g/a", 0],
      ["/g/h/a", 0],
    ],
  );
  for (const path of ["/v2/groups/g", "/v2/apps/a"]) t.is((await api("DELETE", path)).status, 200);
  await deployed();
  t.is((await api("GET", "/v2/apps/a")).status, 404);
  t.is((await api("GET", "/v2/leader")).body.leader, new URL(active.url).host);
  while (!/event: app_terminated_event\ndata: \{"appId":"\/a"/.test(events!)) events += (await stream.read()).value!;
  for (const type of ["api_post_event", "deployment_success", "deployment_failed", "status_update_event"])
    t.true(events!.includes(`event: ${type}\n`), type);
  t.regex(await (await fetch(`${active.url}/metrics`)).text(), /^mesarch_framework_objects\{.*kind="instance".*state="ready".*\} 1$/m);
});

test.serial("DNS keeps answering and a rollout completes while the active instance and the leader are killed", async (t) => {
  let isDone = false;
  const seen = new Set();
  const client = (async () => {
    while (!isDone) {
      for (const text of await texts("web.shop", standby)) seen.add(text);
      // Without a pause, the client would keep a core busy.
      await delay(10);
    }
  })();
  const applied = service("apply", file(webService("shop/web", { instances: 2, env: { TEXT: "three" } })));
  await eventually("the rollout", async () => (await api("GET", "/v2/deployments")).body.length === 1);
  await cluster.kill(active.process, await cluster.leader());
  t.is((await applied).code, 0);
  isDone = true;
  await client;
  // The DNS cache may still have an answer from before the last instance was ready.
  await eventually("both new instances", async () => (await texts("web.shop", standby)).join() === "three,three");
  t.deepEqual([...seen], ["one", "three"]);
});

test.serial("without a master, DNS and queries are answered, and a change is refused without any effect", async (t) => {
  await cluster.kill(...cluster.masters);
  await eventually("the failing health check", async () => (await fetch(`${standby.url}/health`)).status === 503);
  const refused = await api("DELETE", "/v2/apps/shop/web");
  t.like(refused, { status: 503, body: { message: "this instance of the framework is not connected to a master; try again" } });
  t.is(refused.headers.get("retry-after"), "1");
  t.like((await api("GET", "/v2/apps/shop/web")).body.app, { tasksHealthy: 2, deployments: { length: 0 } });
  t.deepEqual(await texts("web.shop", standby), ["three", "three"]);
});
