import test from "ava";
import { needsAttention } from "../../../src/cli/workload-health.ts";
import { factsOf } from "../../../src/frameworks/services/features/notifications/alerts/cluster-check.ts";
import { findServiceProblems } from "../../../src/frameworks/services/features/notifications/alerts/service-problems.ts";
import { restart } from "../../../src/frameworks/services/machine/commands/commands.ts";
import { serviceProblems } from "../../../src/frameworks/services/problems.ts";
import { endedServer, routedCluster, runWithIngresses, strandedDatabase } from "../../core/model/problems/scenes.ts";
import { Rig } from "./features/notifications/alerts/rig.ts";
import { CopyCluster } from "./machine/volumes/copies/copy-cluster.ts";

const problemsOf = (cluster) => serviceProblems(cluster.service(), cluster.now);
const FILLING = { index: 0, host: "h1", containerPath: "data", size: 100, usedBytes: 95 * 2 ** 20, grows: false, isLimited: true };

function watch(t, cluster, change = () => ({})): Rig {
  const rig = new Rig(t);
  rig.sources.push("instances", "routes", "volumes");
  rig.find = (findings, incidents) =>
    cluster.machine.command(cluster.now, (state) => {
      const facts = factsOf(state, cluster.machine.queries, "/web");
      findServiceProblems(findings, { ...facts, view: { ...facts.view, ...change() } }, incidents, cluster.now);
    });
  return rig;
}

test("a routed service that has ended is down until the command of its problem restarts it", (t) => {
  const cluster = endedServer();
  t.like(problemsOf(cluster), [{ title: "Service /web is down", commands: ["mesarch service restart /web"] }]);
  t.regex(cluster.service().health.reason, /ended with status 0.*shop.test has no backend/);
  cluster.command((state) => restart(state, "/web", {}));
  runWithIngresses(cluster, 30);
  t.deepEqual(problemsOf(cluster), []);
  t.is(endedServer({ routes: [{ host: "shop.test", redirect: "other.test" }] }).service().health.state, "healthy");
});

test("the route of a service without instances is listed, but causes no notification and no exit code", async (t) => {
  const cluster = routedCluster({ instances: 0 });
  const problems = problemsOf(cluster);
  t.like(problems, [{ kind: "route", isExpected: true }]);
  t.false(needsAttention({ services: { counts: { suspended: 1 }, workloads: [], problems } }));
  t.deepEqual(await watch(t, cluster).run(600), []);
});

test("a recovery is announced once with what it lost, also across a takeover, and has no end", async (t) => {
  const cluster = strandedDatabase();
  const { host } = cluster.view();
  const [{ cause, commands }] = problemsOf(cluster);
  t.deepEqual(commands, ["mesarch data restore copy /web 0 --host-is-off", `mesarch data restore copy --host ${host} --host-is-off`]);
  t.notRegex(cause, /mesarch/);
  const rig = watch(t, cluster);
  await rig.run(1);
  cluster.recover({ isHostOff: true });
  cluster.runUntil(() => cluster.view().transfer.stage === "done");
  cluster.run(20_000);
  const { lost } = cluster.view().transfer;
  const [notification, ...others] = await rig.run(10);
  t.like(notification, { event: "recovery", items: [{ kind: "recovery", subject: "/web" }] });
  t.regex(notification.title, /^Service \/web was recovered on .*, and lost up to \d+\w+ of writes$/);
  t.true(notification.items[0].message.includes(`from ${new Date(lost.from).toISOString()} to ${new Date(lost.until).toISOString()}`));
  rig.takeOver();
  rig.inboxes.set("new", []);
  others.push(...(await rig.run(60)));
  t.deepEqual(serviceProblems(cluster.service(), cluster.now + 3_600_000), []);
  rig.find = undefined;
  t.deepEqual([...others, ...(await rig.run(600)), ...rig.inboxes.get("new")], []);
});

test("a filling volume is resolved by a lower measurement, and not by the lack of one", async (t) => {
  let volumeUsage = [FILLING];
  const rig = watch(t, CopyCluster.running(), () => ({ volumeUsage }));
  t.deepEqual(await rig.titles(30), ["A volume of /web is almost full"]);
  volumeUsage = undefined;
  t.deepEqual(await rig.titles(120), []);
  volumeUsage = [{ ...FILLING, size: 200 }];
  t.deepEqual(await rig.titles(60), ["Resolved: the lack of space in a volume of /web"]);
});

test("a crash loop names the full volume of its instance", (t) => {
  const view = { ...routedCluster().service(), health: { state: "failing", reason: "it exits" }, lastFailure: { index: 0 }, volumeUsage: [FILLING] };
  t.is(serviceProblems(view, 0)[0].cause, "it exits; its volume data on h1 is almost full");
});

test("an image that its host cannot allocate is one problem for all volumes of the instance", (t) => {
  const volumeUsage = ["data", "log"].map((containerPath) => ({ ...FILLING, containerPath, usedBytes: 0, isUnreserved: true }));
  const problems = serviceProblems({ ...routedCluster().service(), volumeUsage }, 0).filter(({ kind }) => kind === "volume");
  t.is(problems.length, 1);
  t.regex(problems[0].cause, /^the disk of h1 has no room to set aside the space of/);
});
