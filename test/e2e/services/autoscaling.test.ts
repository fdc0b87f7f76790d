/** Real load raises and lowers the number of instances on a secured cluster, through a failover and a failed rollout. */
import { writeFileSync } from "node:fs";
import { get } from "node:http";
import test from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { INGRESS_PRINCIPAL } from "../../../src/frameworks/routing/table.ts";
import { stopHaproxy } from "../../../src/ingress/directory.ts";
import { ApiClient } from "../../../src/sdk/index.ts";
import { eventually } from "../../support/time/eventually.ts";
import { missingProgram } from "../../support/hosts/host-programs.ts";
import { Root } from "../../support/prerequisites.ts";
import { tenantCluster } from "../../support/clusters/tenant-cluster.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";
import { startServices, webService } from "../../support/clusters/web-service.ts";

/** A request for /work takes 8 ms of CPU time, however busy the machine is. */
const SERVER = `require("http").createServer(({ url }, response) => {
  const start = process.cpuUsage();
  if (url === "/work") for (let used = { user: 0, system: 0 }; used.user + used.system < 8000; ) used = process.cpuUsage(start);
  response.end();
}).listen(process.env.PORT0, "127.0.0.1")`;

const service = (id: string, autoscale: object) =>
  webService(id, {
    args: [process.execPath, "-e", SERVER],
    healthChecks: [{ path: "/", delaySeconds: 0, intervalSeconds: 1, gracePeriodSeconds: 120, timeoutSeconds: 60 }],
    routes: [{ host: `${id}.test` }],
    autoscale: { min: 1, scaleDownDelaySeconds: 10, ...autoscale },
  });
const WEB = service("web", { max: 4, requestsPerSecond: 5 });
const WORKER = service("worker", { max: 2, cpuPercent: 40, warmupSeconds: 5 });

const Host = { missing: Root.missing ?? missingProgram("haproxy") };

test.skipIf(Host.missing)("the count follows requests and CPU, through a failover and a failed rollout", async (t) => {
  await using secured = await tenantCluster({ masters: 2 });
  const { cluster, operator, file, admin, as } = secured;
  writeFileSync(file("token"), await admin("token", "create", "framework", "services", "--role=%"));
  await secured.login("viewer", INGRESS_PRINCIPAL);
  const identity = `--identity=${file("services")}`;
  const active = await startServices(cluster, `--token=${file("token")}`, identity);
  const [port, healthPort] = await freePorts(2);
  const ingressFlags = ["--ip=127.0.0.1", "--advertise-host=127.0.0.1", `--http-port=${port}`, "--https-port=0", `--state-dir=${file("ingress")}`];
  const ingress = cluster.cli("ingress", ...ingressFlags, `--health-port=${healthPort}`, `--identity=${file(INGRESS_PRINCIPAL)}`);
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => cluster.kill(ingress).then(() => stopHaproxy(file("ingress"), 0)));

  const api = new ApiClient({ name: "services", operator, identity: file("ann"), timeoutMs: WAIT_TIMEOUT_MS });
  const read = async (path: string) => (await api.call({ path: `/mesarch/v1/${path}` })).body;
  const until = (id: string, reason: string, holds) =>
    eventually(`${id}: ${reason}`, async () => {
      const view = await read(`services/${id}`);
      if (holds(view)) return view;
      throw new Error(JSON.stringify([view.desired, view.counts, view.autoscaling, view.notices, view.rollout]));
    });
  const hasReady = (count: number) => (view) => view.desired === count && view.counts.ready === count;
  const decisionsOf = async (id: string) => (await read(`events/${id}`)).flatMap(({ kind, message }) => (kind === "scale" ? [message] : []));
  const apply = (definitions: object) => {
    writeFileSync(file("services.json"), JSON.stringify(definitions));
    return as("ann", "service", "apply", file("services.json"));
  };
  const timers = new Map();
  const setLoad = (id: string, path: string, perSecond: number): void => {
    clearInterval(timers.get(id));
    const request = { host: "127.0.0.1", port, path, headers: { host: `${id}.test` }, agent: false };
    const send = () => get(request, (response) => response.resume()).on("error", () => {});
    if (perSecond > 0) timers.set(id, setInterval(send, 1_000 / perSecond));
  };
  cleanup.defer(() => timers.forEach((timer) => clearInterval(timer)));

  t.is((await apply([WEB, WORKER])).code, 0);
  setLoad("web", "/", 9);
  setLoad("worker", "/work", 15);
  await startServices(cluster, identity);
  await until("web", "more instances", ({ desired, counts }) => desired > 1 && counts.ready === desired);
  await until("worker", "the maximum", hasReady(2));
  t.regex((await decisionsOf("web"))[0], /^scaled up from 1 to \d: [\d.]+ requests\/s per instance \(target 5\)$/);
  t.regex((await decisionsOf("worker"))[0], /^scaled up from 1 to 2: CPU \d+% of 0.1 cpus \(target 40%\)$/);

  const { leader } = await operator.status();
  await cluster.kill(
    cluster.masters.find(({ name }) => name === leader),
    active.process,
  );
  await until("web", "a measurement in the new term", ({ autoscaling }) => autoscaling.needed > 1);
  t.regex((await apply([WEB, WORKER])).out, /^\/web: unchanged\n\/worker: unchanged\n$/);
  t.regex(await admin("service", "list"), /^\/worker +\w+ +2\/2 \(1-2\)/m);

  const failed = await apply({ ...WEB, args: ["/bin/false"], progressDeadlineSeconds: 3 });
  t.not(failed.code, 0);
  const { rollout } = await until("web", "a failed rollout", (view) => view.rollout?.failure?.isStopped === true);
  setLoad("web", "/", 80);
  t.like(await until("web", "the maximum", hasReady(4)), { rollout, counts: { updated: 0 } });
  await until("web", "a notice", ({ notices }) => notices.some(({ code }) => code === "autoscale_limited"));
  const status = await admin("service", "status", "web");
  t.regex(status, /^autoscale: 1 to 4 instances; [\d.]+ requests\/s per instance \(target 5\)$/m);
  t.regex(status, /^warning: the load needs more than 4 instances, but it has reached autoscale.max/m);
  // Neither the failover nor an apply has returned a service to its minimum.
  for (const id of ["web", "worker"]) t.notRegex((await decisionsOf(id)).slice(1).join(), /from 1 to|to 1:/);

  setLoad("web", "/", 0);
  setLoad("worker", "/work", 0);
  t.like(await until("web", "the minimum", hasReady(1)), { rollout, versions: { length: 2 } });
  await until("worker", "the minimum", hasReady(1));
  for (const id of ["web", "worker"]) t.regex((await decisionsOf(id)).at(-1), /^scaled down from \d to 1: /);
  t.log(status, await admin("service", "events", "web"), await admin("service", "events", "worker"));
});
