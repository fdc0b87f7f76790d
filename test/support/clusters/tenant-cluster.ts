/** A secured cluster of real processes, with an admin and the means to log in further principals. */
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "../../../src/cli/dev/free-ports.ts";
import { OperatorClient } from "../../../src/sdk/index.ts";
import { eventually } from "../time/eventually.ts";
import { ProcessCluster } from "./process-cluster.ts";
import { WAIT_TIMEOUT_MS } from "../time/timeouts.ts";

/**
 * The principals `services` and `cron` are trusted frameworks. `passwords` are the entries of the credentials file.
 * The identity of principal NAME is in `file(NAME)`, and the admin is `ann`. `clusterOptions` can ask for `agents`, which replace the
 * single agent `a1` and serve no HTTP.
 */
export async function tenantCluster({
  masters = 1,
  masterFlags = [],
  passwords = [{ principal: "unused", secret: "unused" }],
  clusterOptions = {},
  // Separate users would create accounts on this machine.
  sharesUsers = true,
}: any = {}) {
  const directory = await mkdtemp(join(tmpdir(), "mesarch-tenants-"));
  const file = (name: string): string => join(directory, name);
  const setPasswords = (credentials) => writeFile(file("passwords.json"), JSON.stringify({ credentials }));
  await Promise.all([writeFile(file("key"), "0123456789abcdef".repeat(4)), setPasswords(passwords)]);
  const [agentPort, agentHttp] = await freePorts(2);
  const security = ["--require-security", `--credentials=${file("passwords.json")}`, `--authority-key=${file("key")}`];
  if (sharesUsers) security.push("--no-separate-users");
  const cluster = await ProcessCluster.start({
    masters,
    agents: 0,
    etcd: { members: 1 },
    ...clusterOptions,
    masterFlags: [...security, "--trusted-frameworks=services,cron", `--audit-log=${file("audit")}`, ...masterFlags],
    agentFlags: [
      `--http-port=${clusterOptions.agents ? 0 : agentHttp}`,
      "--require-security",
      `--join-token=${file("join")}`,
      ...(clusterOptions.agentFlags ?? []),
    ],
    startAgents: false,
    wait: false,
  });
  const clients: OperatorClient[] = [];
  const run = async (...args: string[]): Promise<string> => {
    const { code, out, err } = await cluster.command(...args);
    if (code !== 0) throw new Error(`${args.slice(0, 2).join(" ")} exited with ${code}: ${err}`);
    return out.trim();
  };
  const admin = (...args: string[]): Promise<string> => run(...args, `--identity=${file("ann")}`);
  const operatorOf = (name: string): OperatorClient => {
    clients.push(new OperatorClient({ masters: cluster.addresses, identity: file(name), timeoutMs: WAIT_TIMEOUT_MS }));
    return clients.at(-1)!;
  };
  const dispose = async (): Promise<void> => {
    for (const client of clients) client.close();
    await cluster[Symbol.asyncDispose]();
    await rm(directory, { recursive: true });
  };
  try {
    const firstToken = ["token", "create", "admin", "ann", `--authority-key=${file("key")}`, `--etcd-endpoints=${cluster.etcd.endpoints.join(",")}`];
    const firstLogin = async (): Promise<string> => run("login", `--identity=${file("ann")}`, await run(...firstToken));
    await eventually("the first admin", () =>
      firstLogin().then(
        () => true,
        () => false,
      ),
    );
    await writeFile(file("join"), await admin("token", "create", "agent"));
    const agents = (clusterOptions.agents ? cluster.agents : [cluster.agent("a1", agentPort!)]).map((each) => each.start());
    const operator = operatorOf("ann");
    await eventually("all agents and masters", async () => {
      const status = await operator.status();
      return status.agentsConfirmed === agents.length && status.masters === masters;
    });
    return {
      cluster,
      agent: agents[0]!,
      operator,
      file,
      admin,
      operatorOf,
      setPasswords,
      /** Runs a command as this principal. */
      as: (name: string, ...args: string[]) => cluster.command(...args.slice(0, 2), `--identity=${file(name)}`, ...args.slice(2)),
      /** `flags` are those of `mesarch token create`. Returns the identity file. */
      async login(kind: string, name: string, ...flags: string[]): Promise<string> {
        await run("login", `--identity=${file(name)}`, await admin("token", "create", kind, name, ...flags));
        return file(name);
      },
      [Symbol.asyncDispose]: dispose,
    };
  } catch (error) {
    console.error(await cluster.story());
    await dispose();
    throw error;
  }
}
