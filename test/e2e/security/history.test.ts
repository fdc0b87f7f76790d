/** The history of changes with real processes: what only the servers know, the commands, and the exports. */
import { readFileSync, writeFileSync } from "node:fs";
import { request } from "node:https";
import { userInfo } from "node:os";
import test from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { startCron } from "../../support/clusters/cron-process.ts";
import { tenantCluster } from "../../support/clusters/tenant-cluster.ts";
import { startServices } from "../../support/clusters/web-service.ts";
import { eventually } from "../../support/time/eventually.ts";

test("31.1, 31.6, 31.7 each change is listed with its author, also through a standby, and reaches the audit log", async (t) => {
  const httpPorts = await freePorts(2);
  await using secured = await tenantCluster({ masters: 2, clusterOptions: { httpPorts } });
  const { cluster, file, admin } = secured;
  const credentials = async (name: string): Promise<string[]> => {
    writeFileSync(file(`${name}.token`), await admin("token", "create", "framework", name, "--role=%"));
    return [`--token=${file(`${name}.token`)}`, `--identity=${file(name)}`];
  };
  const active = await startServices(cluster, ...(await credentials("services")), `--audit-log=${file("services.audit")}`);
  await active.process.logged("this instance is active");
  const standby = await startServices(cluster, `--identity=${file("services")}`);
  await startCron(cluster, ...(await credentials("cron")));
  await secured.login("framework", "shop", "--holder=alice", `--user=${userInfo().username}`);
  const alice = (...args: string[]) => secured.as("shop", ...args);
  const history = async (name: string, ...args: string[]) => JSON.parse((await secured.as(name, "history", "-ojson", ...args)).out).entries;
  const write = (name: string, content: object): string => (writeFileSync(file(name), JSON.stringify(content)), file(name));

  const web = { id: "web", cmd: "exec sleep 600", cpus: 0.1, mem: 32, user: userInfo().username };
  const project = write("shop.json", { id: "/shop", apps: [web, { ...web, id: "old", instances: 0 }] });
  t.like(await alice("service", "apply", project, "--exit-code"), { code: 8 });
  t.like(await alice("service", "apply", project, "--note=3f2a"), { code: 0 });
  t.like(await alice("service", "apply", project, "--exit-code"), { code: 0 });
  const lacking = await alice("service", "apply", write("less.json", { id: "/shop", apps: [web] }), "--exit-code");
  t.deepEqual([lacking.code, /\/shop\/old is deployed, but not in the file/.test(lacking.err)], [8, true]);
  t.like(await alice("service", "exec", "shop/web", "--", "true"), { code: 0 });

  const jobs = write("jobs.json", [{ name: "report", command: "true", schedule: "0 3 1 1 *" }]);
  t.like(await alice("cron", "apply", jobs, "--exit-code"), { code: 8, out: "job report: create\n" });
  t.like(await alice("cron", "apply", jobs, "--note=3f2a"), { code: 0 });
  t.like(await alice("cron", "apply", jobs, "--exit-code"), { code: 0 });

  const pem = readFileSync(file("shop"), "utf8");
  const send = (url: string, method: string, identity: string, localAddress: string, body?: string) =>
    new Promise((resolve, reject) => {
      const headers = { "mesarch-forwarded-for": "192.0.2.1", "mesarch-client": "192.0.2.1", "content-type": "application/json" };
      const options = {
        method,
        headers,
        localAddress,
        key: identity,
        cert: identity,
        ca: identity,
        checkServerIdentity: () => undefined,
        agent: false,
      };
      request(url, options, (response) => resolve(response.resume().statusCode))
        .on("error", reject)
        .end(body);
    });
  t.is(await send(`${standby.url}/mesarch/v1/secrets/key`, "PUT", pem, "127.0.0.9", "hunter2"), 204);
  for (const [index, httpPort] of httpPorts.entries()) {
    const url = `https://127.0.0.1:${httpPort}/mesarch/v1/operator/setWeight`;
    t.is(await send(url, "POST", readFileSync(file("ann"), "utf8"), "127.0.0.8", JSON.stringify({ role: `r${index}`, weight: 2 })), 200);
  }

  await eventually("the entry of the exec", async () => (await history("shop", "shop/web")).length === 2);
  const own = (await history("shop")).reverse();
  t.deepEqual(
    own.map(({ holder, action, subject, note }) => [holder, action, subject.replace(/\/(shop_web\..*|[0-9a-f]{16})$/, "/ID"), note]).toSorted(),
    [
      ["alice", "credential.login", "alice/ID", undefined],
      ["alice", "job.create", "report", "3f2a"],
      ["alice", "secret.set", "key", undefined],
      ["alice", "service.create", "/shop/old", "3f2a"],
      ["alice", "service.create", "/shop/web", "3f2a"],
      ["alice", "task.exec", "/shop/web/ID", undefined],
      ["ann", "credential.create", "alice/ID", undefined],
    ],
  );
  const [login, ...changes] = own.filter(({ holder }) => holder === "alice");
  t.deepEqual(new Set(changes.map(({ credential }) => `alice/${credential}`)), new Set([login.subject]));
  t.like(changes.at(-1), { action: "secret.set", address: "127.0.0.9" });
  const all = await history("ann");
  t.deepEqual(
    all.filter(({ action }) => action === "role.weight").map(({ address }) => address),
    ["127.0.0.8", "127.0.0.8"],
  );
  t.true(all.some(({ action }) => action === "host.join"));

  const lines = (name: string) =>
    readFileSync(file(name), "utf8")
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line));
  t.like(
    lines("audit").find(({ what }) => what === "job.create"),
    { principal: "shop", holder: "alice", subject: "report", note: "3f2a", code: 200 },
  );
  t.like(
    lines("audit").find(({ what }) => what === "setWeight"),
    { credential: all.find(({ action }) => action === "role.weight").credential },
  );
  const applies = lines("services.audit").filter(({ on }) => on?.path === "/mesarch/v1/services");
  t.deepEqual(
    applies.map(({ on }) => on.dryRun),
    [true, undefined, true, true],
  );
  t.is(lines("services.audit").filter(({ subject }) => subject === "/shop/web").length, 1);

  const { leader } = await secured.operator.status();
  await cluster.kill(
    cluster.masters.find(({ name }) => name === leader),
    active.process,
  );
  t.deepEqual(await history("ann"), all);
});
