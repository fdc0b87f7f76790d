/** A cluster that requires TLS and credentials, for frameworks that use the HTTP API. */
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { OperatorClient } from "../../src/sdk/index.ts";
import { ownCluster } from "../e2e/own-cluster.ts";
import { eventually } from "../support/time/eventually.ts";
import type { ProcessCluster, ProcessClusterOptions } from "../support/clusters/process-cluster.ts";
import { WAIT_TIMEOUT_MS } from "../support/time/timeouts.ts";

export interface SecuredCluster {
  readonly cluster: ProcessCluster;
  readonly httpPorts: readonly number[];
  readonly agentHttpPort: number;
  /** Has the rights of an admin. */
  readonly operator: OperatorClient;
  /** Returns a path in a private directory. The file `ca` holds the CA certificates. */
  file(name: string): string;
  /** Returns a token for a framework whose tasks run as the current user. */
  frameworkToken(principal: string): Promise<string>;
  /** Returns the path of a new identity file for such a framework. */
  frameworkIdentity(principal: string): Promise<string>;
}

/** Starts one agent and, by default, one master. The principal `bob` has the password `right`. */
export async function securedCluster(t: ExecutionContext, options: Pick<ProcessClusterOptions, "masters" | "env"> = {}): Promise<SecuredCluster> {
  const { masters = 1 } = options;
  const directory = await mkdtemp(join(tmpdir(), "mesarch-secured-"));
  t.teardown(() => rm(directory, { recursive: true, force: true }));
  const file = (name: string): string => join(directory, name);
  await writeFile(file("key"), "0123456789abcdef".repeat(4), { mode: 0o600 });
  await writeFile(file("passwords"), JSON.stringify({ credentials: [{ principal: "bob", secret: "right" }] }), { mode: 0o600 });
  const [agentPort, agentHttpPort, ...httpPorts] = (await freePorts(2 + masters)) as [number, number, ...number[]];
  const masterFlags = [`--authority-key=${file("key")}`, "--require-security", "--no-separate-users", `--credentials=${file("passwords")}`];
  const agentFlags = ["--hostname=localhost", `--http-port=${agentHttpPort}`, "--require-security", `--join-token=${file("join")}`];
  const cluster = await ownCluster(t, { ...options, masters, agents: 0, etcd: { members: 1 }, masterFlags, agentFlags, httpPorts, wait: false });
  const run = async (...args: string[]): Promise<string> => {
    const { code, out, err } = await cluster.command(...args);
    if (code !== 0) throw new Error(err);
    return out.trim();
  };
  const admin = (...args: string[]): Promise<string> => run(...args, `--identity=${file("ann")}`);
  const logIn = async (): Promise<string> => {
    const store = `--etcd-endpoints=${cluster.etcd.endpoints.join(",")}`;
    return run("login", `--identity=${file("ann")}`, await run("token", "create", "admin", "ann", `--authority-key=${file("key")}`, store));
  };
  await eventually("the first admin logs in", logIn);
  await writeFile(file("join"), await admin("token", "create", "agent"), { mode: 0o600 });
  cluster.agent("a1", agentPort).start();
  await writeFile(file("ca"), await admin("authority", "certificate"));
  const operator = new OperatorClient({ masters: cluster.addresses, identity: file("ann"), timeoutMs: WAIT_TIMEOUT_MS });
  t.teardown(() => operator[Symbol.dispose]());
  const frameworkToken = (principal: string): Promise<string> => admin("token", "create", "framework", principal, `--user=${userInfo().username}`);
  const frameworkIdentity = async (principal: string): Promise<string> => {
    await run("login", `--identity=${file(principal)}`, await frameworkToken(principal));
    return file(principal);
  };
  return { cluster, httpPorts, agentHttpPort, operator, file, frameworkToken, frameworkIdentity };
}
