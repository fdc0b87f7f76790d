/** A real ingress on a cluster of tenants, with services that fail their requests. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { get } from "node:http";
import { text } from "node:stream/consumers";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { INGRESS_PRINCIPAL } from "../../../src/frameworks/routing/table.ts";
import { stopHaproxy } from "../../../src/ingress/directory.ts";
import { eventually } from "../time/eventually.ts";
import { startServices, webService } from "./web-service.ts";

/** It answers /fail with 500, and logs the id of that request. */
export const FAILING_SERVER = `require("http").createServer(({ url, headers }, response) => {
  if (url.startsWith("/fail")) console.error("no database for", headers["x-request-id"], "\\x1b[2J");
  response.writeHead(url.startsWith("/fail") ? 500 : 200).end();
}).listen(process.env.PORT0)`;

/** `secured` is a `tenantCluster`. The tenants bob and eve get the route NAME.test for each service NAME. */
export async function startFailingServices(secured) {
  const { cluster, file, admin, as } = secured;
  writeFileSync(file("token"), await admin("token", "create", "framework", "services", "--role=%"));
  await Promise.all([...["bob", "eve"].map((name) => secured.login("framework", name, "--user=daemon")), secured.login("viewer", INGRESS_PRINCIPAL)]);
  const active = await startServices(cluster, `--token=${file("token")}`, `--identity=${file("services")}`);
  const [port, healthPort] = await freePorts(2);
  const flags = ["--ip=127.0.0.1", "--advertise-host=127.0.0.1", `--http-port=${port}`, "--https-port=0", `--health-port=${healthPort}`];
  const ingress = cluster.cli("ingress", ...flags, `--state-dir=${file("ingress")}`, `--identity=${file(INGRESS_PRINCIPAL)}`);

  async function request(name, path, headers = {}) {
    const [response] = await once(get({ host: "127.0.0.1", port, path, headers: { host: `${name}.test`, ...headers }, agent: false }), "response");
    return { status: response.statusCode, id: response.headers["x-request-id"], body: await text(response) };
  }

  async function deploy(owner, name, instances) {
    const args = [process.execPath, "-e", FAILING_SERVER.replace("PORT0", 'PORT0, "127.0.0.1"')];
    writeFileSync(file(`${name}.json`), JSON.stringify(webService(name, { args, instances, routes: [{ host: `${name}.test` }] })));
    await admin("route", "grant", "add", `${name}.test`, owner);
    const { code, err } = await as(owner, "service", "apply", file(`${name}.json`));
    if (code !== 0) throw new Error(err);
    await eventually(`the route of ${name}`, async () => (await request(name, "/")).status === (instances === 0 ? 503 : 200));
  }

  const stop = () => cluster.kill(ingress).then(() => stopHaproxy(file("ingress"), 0));
  return { active, ingress, port, request, deploy, [Symbol.asyncDispose]: stop };
}
