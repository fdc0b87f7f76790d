/** The usage of a service on a secured cluster, from a real agent and HAProxy to the command line. */
import { writeFileSync } from "node:fs";
import { get } from "node:http";
import test from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { TASK_USAGE_PATH, TRAFFIC_PATH } from "../../../src/core/model/usage-reports.ts";
import { INGRESS_PRINCIPAL } from "../../../src/frameworks/routing/table.ts";
import { HISTORY_PATH } from "../../../src/frameworks/services/features/usage/history-copies.ts";
import { stopHaproxy } from "../../../src/ingress/directory.ts";
import { ApiClient } from "../../../src/sdk/index.ts";
import { eventually } from "../../support/time/eventually.ts";
import { Root } from "../../support/prerequisites.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";
import { startServices, webService } from "../../support/clusters/web-service.ts";
import { borrowCluster } from "./cluster.ts";

const SERVER = `require("http").createServer(({ url }, response) => {
  for (const end = Date.now() + 10; Date.now() < end; );
  response.writeHead(url === "/fail" ? 500 : 200).end();
}).listen(process.env.PORT0, "127.0.0.1")`;

test.serial.skipIf(Root.missing)("usage is recorded, and survives the loss of the active instance and a restart of all", async (t) => {
  await using secured = await borrowCluster();
  const { cluster, file, admin, as } = secured;
  writeFileSync(file("token"), await admin("token", "create", "framework", "services", "--role=%"));
  await Promise.all([secured.login("framework", "bob", "--user=daemon"), secured.login("viewer", INGRESS_PRINCIPAL)]);
  const identity = `--identity=${file("services")}`;
  const first = await startServices(cluster, `--token=${file("token")}`, identity);
  const [port, healthPort] = await freePorts(2);
  const ingressFlags = [
    "--ip=127.0.0.1",
    "--advertise-host=127.0.0.1",
    `--http-port=${port}`,
    "--https-port=0",
    `--health-port=${healthPort}`,
    `--state-dir=${file("ingress")}`,
  ];
  const ingress = cluster.cli("ingress", ...ingressFlags, `--identity=${file(INGRESS_PRINCIPAL)}`);
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => cluster.kill(ingress).then(() => stopHaproxy(file("ingress"), 0)));
  const clientOf = (name) =>
    new ApiClient({ name: "services", operator: secured.operatorOf(name), identity: file(name), timeoutMs: WAIT_TIMEOUT_MS });
  const ann = clientOf("ann");
  const usageOf = async (id) => (await ann.call({ path: `/mesarch/v1/usage/${id}` })).body;

  const web = webService("web", { args: [process.execPath, "-e", SERVER], routes: [{ host: "web.test" }] });
  const down = webService("down", { instances: 0, routes: [{ host: "down.test" }] });
  for (const service of [web, down]) {
    writeFileSync(file("service.json"), JSON.stringify(service));
    await admin("service", "apply", file("service.json"));
  }
  const second = await startServices(cluster, identity, `--usage-file=${file("second")}`);
  const send = (host, path) =>
    new Promise((resolve) =>
      get({ host: "127.0.0.1", port, path, headers: { host } }, (response) => resolve(response.resume())).on("error", resolve),
    );
  const [recorded, unreached] = await eventually("all series have values", async () => {
    await Promise.all([send("web.test", "/"), send("web.test", "/"), send("web.test", "/fail"), send("down.test", "/")]);
    const views = await Promise.all(["web", "down"].map(usageOf));
    return views[0].cpus.at(-2) > 0 && views.every(({ errorsPerSecond }) => errorsPerSecond.at(-2) > 0) && views;
  });
  const errorShare = (view) => view.errorsPerSecond.at(-2) / view.requestsPerSecond.at(-2);
  t.true(Math.abs(errorShare(recorded) - 1 / 3) < 0.1, JSON.stringify(recorded));
  t.true(Math.abs(errorShare(unreached) - 1) < 0.1, JSON.stringify(unreached));
  t.true(recorded.memoryBytes.at(-2) > 1e6 && recorded.cpus.at(-2) < 2);
  t.like(recorded, { rollouts: { length: 1 } });
  const summary = await admin("service", "usage", "web");
  t.log(summary);
  t.regex(summary, /^memory +[\d.]+ ?MiB/m);

  t.regex((await as("bob", "service", "usage", "web")).err, /does not exist/);
  for (const path of [TASK_USAGE_PATH, TRAFFIC_PATH, HISTORY_PATH]) {
    await t.throwsAsync(clientOf("bob").call({ method: "POST", path, body: {} }), { code: "refused" });
  }
  await t.throwsAsync(clientOf(INGRESS_PRINCIPAL).call({ path: HISTORY_PATH }), { code: "refused" });

  const at = recorded.memoryBytes.findIndex((bytes) => bytes > 0);
  const peer = clientOf("services");
  await eventually("the standby has copied it", async () => {
    const text = Buffer.concat(await Array.fromAsync(peer.read(second.url, { path: HISTORY_PATH, signal: new AbortController().signal })));
    const values = /"id":"\/web".*?"values":"(.*?)"/.exec(String(text))?.[1] ?? "";
    return new Float32Array(new Uint8Array(Buffer.from(values, "base64")).buffer)[at * 5 + 1] > 0;
  });
  await cluster.kill(first.process);
  const afterTakeover = await usageOf("web");
  t.like(afterTakeover, { from: recorded.from, rollouts: recorded.rollouts });
  t.true(afterTakeover.memoryBytes[at] > 0);

  await second.process.end("SIGTERM");
  await startServices(cluster, identity, `--usage-file=${file("second")}`);
  const afterRestart = await usageOf("web");
  t.is(afterRestart.from, recorded.from);
  t.true(afterRestart.memoryBytes[at] > 0);
  const later = afterRestart.cpus.length;
  await eventually("the agent and the ingress report to the new instance", async () => {
    const { cpus, requestsPerSecond } = await usageOf("web");
    return [cpus, requestsPerSecond].every((series) => series.slice(later - 1).some((value) => value !== null));
  });
});
