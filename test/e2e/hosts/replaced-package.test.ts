/** Installing a package removes the files of the running daemons, so they must have loaded all of their code at startup. */
import { execFileSync } from "node:child_process";
import { mkdir, rm, symlink, writeFile } from "node:fs/promises";
import { get } from "node:https";
import { dirname, join } from "node:path";
import test from "ava";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { renew } from "../../../src/security/enrolment.ts";
import { loadIdentity } from "../../../src/security/identity-file.ts";
import { eventually } from "../../support/time/eventually.ts";
import { mesarch, MesarchProcess } from "../../support/clusters/mesarch-process.ts";
import { ownCluster } from "../own-cluster.ts";

const root = join(import.meta.dirname, "../../..");

/** Returns a directory from which `mesarch` runs as it does from the root. */
async function installCopy(directory: string): Promise<string> {
  const code = dirname(dirname(mesarch.at(-1)));
  await mkdir(directory);
  // Node copies these thousands of files one at a time, which takes too long on a busy host.
  execFileSync("cp", ["-R", "--parents", code, "package.json", directory], { cwd: root });
  await symlink(join(root, "node_modules"), join(directory, "node_modules"));
  return directory;
}

function metricsStatus(port: number, token: string): Promise<number> {
  const options = {
    host: "127.0.0.1",
    port,
    path: "/metrics",
    rejectUnauthorized: false,
    agent: false,
    headers: { authorization: `Bearer ${token}` },
  };
  return new Promise((resolve, reject) => get(options, (response) => resolve(response.resume().statusCode)).on("error", reject));
}

test("a secured master and agent issue credentials, serve metrics and run tasks after their package was removed", async (t) => {
  const [masterHttp, agentPort, agentHttp] = await freePorts(3);
  const cluster = await ownCluster(t, { masters: 1, agents: 0, etcd: { members: 1 }, httpPorts: [masterHttp], wait: false });
  // Only its arguments are used.
  await cluster.kill(...cluster.masters);
  const file = (name: string): string => join(cluster.directory, name);
  const key = `--authority-key=${file("key")}`;
  await writeFile(file("key"), "0123456789abcdef".repeat(4));
  const run = async (...args: string[]): Promise<string> => {
    const { code, out, err } = await cluster.command(...args);
    if (code !== 0) throw new Error(`${args[0]} exited with ${code}: ${err}`);
    return out.trim();
  };
  const admin = (command: string, ...args: string[]): Promise<string> => run(command, `--identity=${file("ann")}`, ...args);
  const createToken = (...args: string[]): Promise<string> => run("token", "create", ...args, `--identity=${file("ann")}`);
  const start = (args: readonly string[], directory: string): MesarchProcess => {
    const daemon = new MesarchProcess(args, {}, mesarch, directory).start();
    t.teardown(() => cluster.kill(daemon));
    return daemon;
  };

  const master = start([...cluster.masters[0].args, key, "--require-security"], await installCopy(file("first")));
  await master.logged(/leading/);
  await rm(file("first"), { recursive: true });
  const store = `--etcd-endpoints=${cluster.etcd.endpoints.join(",")}`;
  await eventually("the first admin", async () => admin("login", await run("token", "create", "admin", "ann", key, store)));
  t.truthy(await renew(cluster.addresses, loadIdentity(file("ann"))));

  await writeFile(file("join"), await createToken("agent"));
  const flags = cluster.agent("a1", agentPort).args.filter((flag) => !flag.startsWith("--http-port="));
  const agent = start(
    [...flags, `--http-port=${agentHttp}`, "--require-security", `--join-token=${file("join")}`],
    await installCopy(file("second")),
  );
  await agent.logged(/agent started/);
  await rm(file("second"), { recursive: true });

  t.is(await admin("run", "--quiet", "--", "echo", "hello"), "hello");
  const token = await createToken("viewer", "prometheus");
  t.deepEqual([await metricsStatus(masterHttp, token), await metricsStatus(agentHttp, token)], [200, 200]);
});
