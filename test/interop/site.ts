/** The cluster on which an example runs: two masters, three agents, the services framework and a file server for the archives. */
import { execFile } from "node:child_process";
import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import { chmodSync, createReadStream, globSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { userInfo } from "node:os";
import { basename, join } from "node:path";
import { pipeline } from "node:stream";
import { promisify } from "node:util";
import { agentHosts } from "../../src/cli/dev/agent-hosts.ts";
import { freePorts } from "../../src/cli/dev/free-ports.ts";
import { INGRESS_PRINCIPAL } from "../../src/frameworks/routing/table.ts";
import type { ServiceDetails } from "../../src/frameworks/services/api/native.ts";
import { Haproxy } from "../../src/ingress/haproxy/process.ts";
import { ApiClient, type OperatorClient, TaskState } from "../../src/sdk/index.ts";
import { eventually } from "../support/time/eventually.ts";
import { ProcessCluster, type ProcessClusterOptions } from "../support/clusters/process-cluster.ts";
import { tenantCluster } from "../support/clusters/tenant-cluster.ts";
import { canResolveNames, withServiceNames } from "./service-names.ts";

export const root = join(import.meta.dirname, "../..");
/** A JVM can take minutes to start on a busy host. */
export const STEP_TIMEOUT_MS = 15 * 60_000;
const AGENTS = ["agent-1", "agent-2", "agent-3"];
const PORTS_PER_AGENT = 60;
/** The principal that deploys on a secured cluster, and its only role besides `*`. */
const TENANT = "shop";
const TENANT_DOMAIN = "shop.example";
/** An unprivileged agent starts all tasks as its own user. */
export const TASK_USER = process.getuid!() === 0 ? "nobody" : userInfo().username;

export interface SiteOptions {
  /**
   * The cluster requires security, and a tenant without admin rights deploys. Tasks run as TASK_USER and download their archives over
   * HTTP. Each agent has its own loopback address. By default the cluster is open, archives are local files, and all is on 127.0.0.1.
   */
  readonly secured?: boolean;
  readonly agentFlags?: readonly string[];
  /** Adds an ingress. On a secured cluster that root runs, plain tasks also resolve the names of services. */
  readonly isWebApplication?: boolean;
}

export interface Endpoint {
  readonly host: string;
  readonly port: number;
}

export async function run(program: string, args: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<string> {
  return (await promisify(execFile)(program, args, { env: { ...process.env, ...env }, maxBuffer: 64 * 1024 * 1024 })).stdout;
}

export function until<T>(what: string, probe: () => T | false | undefined | Promise<T | false | undefined>): Promise<T> {
  return eventually(what, probe, STEP_TIMEOUT_MS) as Promise<T>;
}

/** A cluster, and the credentials and settings that its users need. */
interface Access {
  readonly cluster: ProcessCluster;
  readonly frameworkFlags: readonly string[];
  /** The identity file of the tenant. */
  readonly identity?: string;
  readonly deployEnv?: NodeJS.ProcessEnv;
  /** Grants the tenant its domain, and returns the flags with which an ingress logs in. */
  readonly allowRoutes?: () => Promise<string[]>;
}

export class Site implements AsyncDisposable {
  readonly cluster: ProcessCluster;
  /** Set for a web application. */
  ingress!: Endpoint;
  readonly #access: Access;
  readonly #resources: AsyncDisposableStack;
  readonly #api: ApiClient;
  readonly #resolver = new Resolver({ timeout: 5_000 });

  private constructor(access: Access, dnsPort: number, resources: AsyncDisposableStack) {
    this.cluster = access.cluster;
    this.#access = access;
    this.#resources = resources;
    this.#api = new ApiClient({ name: "services", operator: this.operator, identity: access.identity, timeoutMs: STEP_TIMEOUT_MS });
    this.#resolver.setServers([`127.0.0.1:${dnsPort}`]);
  }

  static async start({ secured = false, agentFlags, isWebApplication = false }: SiteOptions): Promise<Site> {
    await using resources = new AsyncDisposableStack();
    const options = { masters: 2, agents: AGENTS.length, etcd: { members: 1 }, resources: await agentResources(), agentFlags, wait: false };
    const access = secured
      ? await startSecured(isWebApplication && canResolveNames() ? withServiceNames(options) : options, resources)
      : { cluster: resources.use(await ProcessCluster.start(options)), frameworkFlags: [] };
    const { cluster, frameworkFlags } = access;
    const [apiPort, dnsPort] = await freePorts(2);
    cluster.cli("service", "serve", "--ip=127.0.0.1", `--api-port=${apiPort}`, `--dns-port=${dnsPort}`, ...frameworkFlags);
    await until("the cluster is complete", () => cluster.whole().then(() => true));
    const site = new Site(access, dnsPort!, resources.move());
    try {
      await until("the framework is active", () => site.command("service", "list"));
      if (isWebApplication) await site.#startIngress();
    } catch (error) {
      await site[Symbol.asyncDispose]();
      throw error;
    }
    return site;
  }

  async #startIngress(): Promise<void> {
    const [port, healthPort] = await freePorts(2);
    const directory = join(this.cluster.directory, "ingress");
    const ports = [`--http-port=${port}`, "--https-port=0", `--health-port=${healthPort}`];
    const login = (await this.#access.allowRoutes?.()) ?? [];
    const daemon = this.cluster.cli("ingress", "--ip=127.0.0.1", `--state-dir=${directory}`, ...ports, ...login);
    const haproxy = new Haproxy(directory);
    process.prependOnceListener("exit", () => haproxy.signal("SIGTERM"));
    this.#resources.defer(async () => {
      await daemon.end("SIGKILL");
      await haproxy.stop(0);
    });
    await until("the ingress is ready", async () => (await fetch(`http://127.0.0.1:${healthPort}/readyz`)).ok);
    this.ingress = { host: "127.0.0.1", port: port! };
  }

  /** The domain of the routes. */
  get domain(): string {
    return this.#access.deployEnv?.["DOMAIN"] ?? "localhost";
  }

  /** On a secured cluster it is an admin's. */
  get operator(): OperatorClient {
    return this.cluster.operator;
  }

  async deploy(name: string): Promise<void> {
    await run(join(root, "examples/deploy"), [name, "--wait=15mins", ...this.#connectionFlags()], {
      MESARCH_MASTERS: this.cluster.addresses.join(","),
      ARCHIVE_DIRECTORY: archivesOf(this.cluster),
      ...this.#access.deployEnv,
    });
  }

  /** Runs a command of `mesarch` as the user who deploys. It must succeed. */
  async command(...args: string[]): Promise<string> {
    const { code, out, err } = await this.cluster.command(...this.#connectionFlags(), ...args);
    if (code !== 0) throw new Error(`mesarch ${args.join(" ")} ended with ${code}: ${err}`);
    return out;
  }

  #connectionFlags(): string[] {
    const { identity } = this.#access;
    return ["--timeout=2mins", ...(identity === undefined ? [] : [`--identity=${identity}`])];
  }

  async restart(id: string): Promise<void> {
    await this.command("service", "restart", id, "--wait=15mins");
  }

  async instances(id: string): Promise<ServiceDetails["instances"]> {
    const { body } = await this.#api.call({ method: "GET", path: `/mesarch/v1/services/${id}` });
    return (body as ServiceDetails).instances.toSorted((a, b) => a.index - b.index);
  }

  async taskIds(...ids: string[]): Promise<string[]> {
    return (await Promise.all(ids.map((id) => this.instances(id)))).flat().map(({ taskId }) => taskId);
  }

  /** Returns the ready instances, from DNS. */
  async endpoints(name: string, portName: string): Promise<Endpoint[]> {
    const records = await this.#resolver.resolveSrv(`_${portName}._tcp.${name}.services.mesarch`);
    return Promise.all(records.map(async ({ name: target, port }) => ({ host: (await this.#resolver.resolve4(target))[0]!, port })));
  }

  async ports(name: string, portName: string): Promise<number[]> {
    return (await this.endpoints(name, portName)).map(({ port }) => port);
  }

  /** Resolves when another master leads. */
  async killLeader(): Promise<void> {
    await this.cluster.kill(await until("a leader", () => this.cluster.leader()));
    await until("another leader", () => this.cluster.leader());
  }

  /** Returns the ids of the tasks that have failed so far, for example at their memory limit. */
  async failedTasks(): Promise<string[]> {
    const pages = await Promise.all([this.operator.tasks(), this.operator.tasks({ finished: true })]);
    const records = pages.flatMap(({ tasks }) => tasks.map(({ record }) => record!));
    return records.filter(({ state }) => state === TaskState.TASK_FAILED).map(({ info }) => info!.taskId!.value!);
  }

  /** Returns the uids that own the files which tasks have written in their sandboxes and which match the pattern. */
  ownersOf(pattern: string): number[] {
    return [...new Set(this.#sandboxFiles(pattern).map((file) => statSync(file).uid))];
  }

  /** Returns the last output of every task, for the report of a failed test. */
  taskOutput(): string {
    return this.#sandboxFiles("std{out,err}")
      .map((file) => `--- ${file}\n${readFileSync(file, "utf8").slice(-2_500)}`)
      .join("\n");
  }

  #sandboxFiles(pattern: string): string[] {
    return globSync(join(this.cluster.directory, "agent-*/sandboxes/*", pattern));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync();
  }
}

/** The agents share a host with each other and with other tests, so each offers its own free ports. */
async function agentResources(): Promise<Record<string, string>> {
  const resources: Record<string, string> = {};
  for (const name of AGENTS) {
    const ranges = (await freePorts(PORTS_PER_AGENT)).map((port) => `${port}-${port}`);
    resources[name] = `cpus:4;mem:6144;disk:8192;ports:[${ranges.join(",")}]`;
  }
  return resources;
}

async function startSecured(options: ProcessClusterOptions, resources: AsyncDisposableStack): Promise<Access> {
  const agentIps = Object.fromEntries((await agentHosts(AGENTS.length)).map(({ ip }, index) => [AGENTS[index], ip]));
  const secured = resources.use(await tenantCluster({ masters: options.masters, clusterOptions: { ...options, agentIps } }));
  const { cluster, file } = secured;
  cluster.operator.close();
  cluster.operator = secured.operator;
  // The tasks' user must be able to reach its sandboxes.
  chmodSync(cluster.directory, 0o711);
  writeFileSync(file("token"), await secured.admin("token", "create", "framework", "services", "--role=%"));
  const server = await serveFiles(archivesOf(cluster));
  resources.defer(() => server.close().closeAllConnections());
  return {
    cluster,
    frameworkFlags: [`--token=${file("token")}`, `--identity=${file("services")}`],
    identity: await secured.login("framework", TENANT, `--user=${TASK_USER}`),
    async allowRoutes() {
      await secured.admin("route", "grant", "add", TENANT_DOMAIN, TENANT);
      return [`--identity=${await secured.login("viewer", INGRESS_PRINCIPAL)}`];
    },
    deployEnv: {
      ROLE: TENANT,
      DOMAIN: TENANT_DOMAIN,
      SERVICE_NAMES: options.agentWrapper === undefined ? "no" : "yes",
      ARCHIVE_URL: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    },
  };
}

function archivesOf({ directory }: ProcessCluster): string {
  return join(directory, "archives");
}

async function serveFiles(directory: string): Promise<Server> {
  const server = createServer(({ url = "" }, response) => pipeline(createReadStream(join(directory, basename(url))), response, () => {}));
  await once(server.listen(0, "127.0.0.1"), "listening");
  return server;
}
