/** Sites behind a real ingress and HAProxy, through a restore of etcd and through the loss of its data. */
import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";
import test from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { Haproxy } from "../../../src/ingress/haproxy/process.ts";
import { selfSigned } from "../../frameworks/services/features/routes/self-signed.ts";
import { loseData, restoreData, saveData } from "../../support/clusters/etcd-backup.ts";
import { eventually } from "../../support/time/eventually.ts";
import { ProcessCluster } from "../../support/clusters/process-cluster.ts";
import { startServices, webService } from "../../support/clusters/web-service.ts";

/** Without a pause, the TLS handshakes would keep both cores busy. */
const REQUEST_PAUSE_MS = 20;

async function startSites(t) {
  const cluster = await ProcessCluster.start({ masters: 1, agents: 1, etcd: { members: 1 } });
  const file = (name: string): string => join(cluster.directory, name);
  t.teardown(async () => {
    await cluster.kill(sites.ingress);
    await new Haproxy(file("ingress")).stop(0);
    await cluster[Symbol.asyncDispose]();
  });
  const [httpPort, httpsPort, healthPort] = await freePorts(3);
  const ports = [`--http-port=${httpPort}`, `--https-port=${httpsPort}`, `--health-port=${healthPort}`];
  const startIngress = () => cluster.cli("ingress", "--ip=127.0.0.1", "--advertise-host=127.0.0.1", `--state-dir=${file("ingress")}`, ...ports);
  const certificate = await selfSigned("late.test");
  writeFileSync(file("late.pem"), certificate.pem);
  const sites = {
    cluster,
    file,
    ingress: startIngress(),
    dns: new Resolver(),

    async run(...args: string[]): Promise<void> {
      const { code, err } = await cluster.command(...args);
      t.is(code, 0, err);
    },

    async apply(id: string, content: string): Promise<void> {
      const route = id === "late" ? { host: "late.test", tls: { secret: "late" } } : { host: `${id}.test` };
      if (id === "late") await sites.run("secret", "set", "late", file("late.pem"));
      writeFileSync(file("app.json"), JSON.stringify(webService(id, { env: { TEXT: content }, routes: [route], minReadySeconds: 0 })));
      await sites.run("service", "apply", file("app.json"));
      await eventually(`${id} serves ${content}`, async () => (await sites.get(id)) === content);
    },

    /** Returns the body, a status other than 200, or the code of an error. */
    async get(id: string): Promise<string> {
      const options = { host: "127.0.0.1", agent: false, headers: { host: `${id}.test` } };
      const request = id === "late" ? https.get({ ...options, port: httpsPort, ca: certificate.chain }) : http.get({ ...options, port: httpPort });
      try {
        const [response] = await once(request, "response");
        const body = await text(response);
        return response.statusCode === 200 ? body : String(response.statusCode);
      } catch (error) {
        return error.code;
      }
    },

    /** Requests the site continuously. The result ends that, and returns the different responses. */
    watch(id: string): () => Promise<string[]> {
      const responses = new Set<string>();
      const stop = new AbortController();
      t.teardown(() => stop.abort());
      const done = (async () => {
        while (!stop.signal.aborted) {
          responses.add(await sites.get(id));
          await delay(REQUEST_PAUSE_MS);
        }
      })();
      return async () => {
        stop.abort();
        await done;
        return [...responses].sort();
      };
    },

    readiness: async () => (await fetch(`http://127.0.0.1:${healthPort}/readyz`)).status,

    /** HAProxy starts again from the saved table. */
    async rebootIngress(): Promise<void> {
      await sites.ingress.end("SIGTERM");
      await new Haproxy(file("ingress")).stop(0);
      sites.ingress = startIngress();
      await sites.ingress.logged("started an HAProxy worker");
    },

    async restore(replaceData: () => Promise<void>, ...flags: string[]): Promise<void> {
      await cluster.kill(...cluster.masters);
      await replaceData();
      const args = ["registry", "restore", `--etcd-endpoints=${cluster.etcd.endpoints.join(",")}`, "--yes", ...flags];
      await eventually("the registry is restored", async () => (await cluster.command(...args)).code === 0);
      for (const master of cluster.masters) master.start();
    },

    untilStatus: (pattern: RegExp) => eventually(`a status with ${pattern}`, async () => pattern.test((await cluster.command("status")).out)),
  };
  sites.dns.setServers([`127.0.0.1:${(await startServices(cluster)).dnsPort}`]);
  return sites;
}

test.serial("no request fails in a restore, and a site that the backup lacks stays until the restore is accepted", async (t) => {
  const sites = await startSites(t);
  const { cluster } = sites;
  await sites.apply("early", "v1");
  await saveData(cluster.etcd, sites.file("backup"));
  await sites.apply("early", "v2");
  await sites.apply("late", "late");
  const [early, late] = [sites.watch("early"), sites.watch("late")];

  await sites.restore(() => restoreData(cluster.etcd, sites.file("backup")));
  await sites.untilStatus(/Restore +etcd has lost routes .* late\.test, and a service .* \/late\b[^]*mesarch snapshot accept/);
  await eventually("v2 has been stopped", async () => (await cluster.operator.tasks()).tasks.length === 2 && (await sites.get("early")) === "v1");
  t.deepEqual([await early(), await late()], [["v1", "v2"], ["late"]]);
  t.deepEqual(await sites.dns.resolve4("late.services.mesarch"), ["127.0.0.1"]);
  t.like(await sites.ingress.logged(/has lost routes or certificates/), { routes: 1, certificates: 1 });
  t.regex((await cluster.command("doctor")).out, /warning +restore +etcd has lost routes/);
  t.is(await sites.readiness(), 200);

  const preview = await cluster.command("snapshot", "accept");
  t.regex(preview.err, /drops 1 route and 1 certificate, including late\.test\n\/late loses 1 running instance.*\n.*not confirmed/);
  t.is(await sites.get("late"), "late");
  await sites.run("snapshot", "accept", "--yes");
  await eventually("the instance has been stopped", async () => (await cluster.operator.tasks()).tasks.length === 1);
  t.regex(await sites.get("late"), /EPROTO|UNRECOGNIZED_NAME/);
  t.notRegex((await cluster.command("status")).out, /Restore/);
  t.is(await sites.get("early"), "v1");
});

test.serial("after the loss of etcd's data, an ingress that reboots keeps its site until that is applied again", async (t) => {
  const sites = await startSites(t);
  const { cluster } = sites;
  await sites.apply("late", "v1");
  const { clusterId } = await cluster.operator.status();
  const duringLoss = sites.watch("late");
  await sites.restore(() => loseData(cluster.etcd), "--empty", `--cluster=${clusterId}`);
  await sites.untilStatus(/Restore +etcd has lost routes/);
  t.deepEqual(await duringLoss(), ["v1"]);

  await sites.rebootIngress();
  const afterReboot = sites.watch("late");
  await sites.apply("late", "v2");
  await eventually("v1 has been stopped", async () => (await cluster.operator.tasks()).tasks.length === 1);
  t.deepEqual(await afterReboot(), ["v1", "v2"]);
  t.notRegex((await cluster.command("status")).out, /Restore/);
});
