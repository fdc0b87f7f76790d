/** A whole cluster on loopback: etcd members, masters, agents and frameworks as processes of their own, started again when they die. */
import { chmod, mkdtemp, rm } from "node:fs/promises";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { systemClock } from "../../util/async/clock.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { makeDirectory } from "../../util/files/make-directory.ts";
import { replaceFileSync } from "../../util/files/replace-file.ts";
import { Haproxy } from "../../ingress/haproxy/process.ts";
import { type AgentHost, agentHosts, LOOPBACK } from "./agent-hosts.ts";
import { share } from "./agent-share.ts";
import { agentFlags, BUSY_MACHINE_FLAGS, masterFlags, OPEN } from "./daemon-flags.ts";
import { type DevFramework, devFrameworks } from "./dev-frameworks.ts";
import { devIngress, INGRESS } from "./dev-ingress.ts";
import { EtcdCluster } from "./etcd-cluster.ts";
import { AGENT_PORT_OFFSET, httpPorts } from "./free-ports.ts";
import { withoutSettings } from "../../util/base/without-settings.ts";
import { startLogRotator } from "./log-rotator.ts";
import { PortForwarder } from "./port-forwarder.ts";
import { Supervised } from "./supervised.ts";
import { scaled } from "../../util/async/timeout.ts";

export interface DevOptions {
  readonly masters: number;
  readonly agents: number;
  readonly etcd: number;
  /** Whether to run the services and cron frameworks. */
  readonly frameworks: boolean;
  /** Whether to run an ingress with the frameworks, if HAProxy is installed. */
  readonly ingress: boolean;
  /** Masters listen from here on; agents 100 above. */
  readonly basePort: number;
  /** The range that the agents divide among themselves. */
  readonly taskPorts: string;
  /** The masters' `--zk`. */
  readonly zk?: string | undefined;
  /** Without it a temporary one is used, for `remove` to remove. */
  readonly dataDir: string | undefined;
  /** How this program is started: the interpreter's path and arguments, and the main file. */
  readonly program: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
  /** What happens, for people. */
  readonly note: (line: string) => void;
  /** A process of the cluster died; for measuring what follows. */
  readonly onDeath?: (name: string) => void;
}

export interface DevProcess {
  readonly name: string;
  readonly address: string;
  /** host:port of its HTTP API; etcd members have none of ours. */
  readonly http?: string;
  readonly pid: number | undefined;
}

/** Where the masters and agents listen. */
interface Network {
  /** The gRPC ports of the masters, then of the agents. */
  readonly grpcPorts: readonly number[];
  /** In the same order. */
  readonly httpPorts: readonly number[];
  readonly agentHosts: readonly AgentHost[];
  readonly forwarder: PortForwarder;
  /** Includes the ingress. */
  readonly frameworks: readonly DevFramework[];
}

export const PROCESSES_FILE = "processes.json";
const ETCD_LOOK_MS = 500;
const ETCD_RESTART_MS = 1_000;
/** Everything is safe to kill, so nobody waits long for a clean end: the last master would look for a successor. */
const STOP_GRACE_MS = 1_000;

export class DevCluster {
  readonly directory: string;
  readonly temporary: boolean;
  readonly #options: DevOptions;
  readonly #etcd: EtcdCluster;
  readonly #network: Network;
  readonly #masters: readonly Supervised[];
  readonly #agents: readonly Supervised[];
  readonly #frameworks: readonly Supervised[];
  readonly #logRotator: ReturnType<typeof startLogRotator>;
  readonly #killHaproxy = (): void => new Haproxy(join(this.directory, INGRESS)).signal("SIGTERM");
  #stopping = false;
  #cancelLook: () => void = () => {};

  private constructor(options: DevOptions, directory: string, etcd: EtcdCluster, network: Network) {
    this.#options = options;
    this.#network = network;
    this.directory = directory;
    this.temporary = options.dataDir === undefined;
    this.#etcd = etcd;
    this.#masters = range(options.masters, (i) => this.#supervise(`m${i}`, this.#masterArgs(i)));
    this.#agents = range(options.agents, (i) => this.#supervise(`agent-${i}`, this.#agentArgs(i)));
    const stateFlags: Record<string, string[]> = {
      [INGRESS]: [`--state-dir=${join(directory, INGRESS)}`],
      services: [`--image-dir=${join(directory, "uploaded-images")}`, `--usage-file=${join(directory, "usage-history")}`],
    };
    this.#frameworks = network.frameworks.map(({ name, args }) => this.#supervise(name, [...args, ...(stateFlags[name] ?? [])]));
    const logs = [...this.#masters, ...this.#agents, ...this.#frameworks, ...etcd.members].map(({ logFile }) => logFile);
    this.#logRotator = startLogRotator(logs, "pipe").on("error", ({ message }) => options.note(`logs are not rotated: ${message}`));
    process.on("exit", this.#killHaproxy);
    this.#lookAfterEtcd();
  }

  /** Resolves when etcd serves and the rest is started. Rejects, leaving nothing, when a port is taken or etcd does not start. */
  static async start(options: DevOptions): Promise<DevCluster> {
    const ports = [...range(options.masters, (i) => options.basePort + i), ...range(options.agents, (i) => agentPort(options, i))];
    const hosts = await agentHosts(options.agents);
    await Promise.all(ports.map((port) => checkFree(port, LOOPBACK)));
    await Promise.all(hosts.map(({ ip }, i) => checkFree(agentPort(options, i), ip)));
    const http = await httpPorts(ports);
    const frameworks = options.frameworks ? await devFrameworks(masterAddresses(options), options.basePort, [...ports, ...http]) : [];
    const taken = [...ports, ...http, ...frameworks.flatMap((framework) => framework.ports)];
    const ingress = options.frameworks && options.ingress ? await devIngress(options, masterAddresses(options), taken) : undefined;
    if (ingress !== undefined) frameworks.push(ingress);
    const network = { grpcPorts: ports, httpPorts: http, agentHosts: hosts, forwarder: new PortForwarder(), frameworks };
    const directory = options.dataDir ?? (await mkdtemp(join(tmpdir(), "mesarch-dev-")));
    await makeDirectory(directory, 0o755);
    // Tasks of other users have to come through a temporary one to their sandboxes.
    if (options.dataDir === undefined) await chmod(directory, 0o711);
    try {
      for (const [i, { ip }] of hosts.entries()) {
        if (ip === LOOPBACK) continue;
        for (const port of [agentPort(options, i), http[options.masters + i]!]) await network.forwarder.forward(port, ip).catch(portInUse(port));
      }
      // Without a directory of its own its data is temporary, and it ends at once.
      const dataDir = options.dataDir === undefined ? {} : { dataDir: join(directory, "etcd") };
      const etcd = await EtcdCluster.start({ members: options.etcd, reservedPorts: [...ports, ...http, ...frameworks.flatMap((each) => each.ports)], ...dataDir });
      const cluster = new DevCluster(options, directory, etcd, network);
      for (const each of [...cluster.#masters, ...cluster.#agents, ...cluster.#frameworks]) each.start();
      return cluster;
    } catch (error) {
      network.forwarder[Symbol.dispose]();
      if (options.dataDir === undefined) await rm(directory, { recursive: true, force: true });
      throw error;
    }
  }

  /** host:port of each master's door. */
  get masters(): readonly string[] {
    return masterAddresses(this.#options);
  }

  /** Masters, agents, etcd members and frameworks, as they are now. */
  get processes(): readonly DevProcess[] {
    return [
      ...this.#masters.map(({ name, pid }, i) => ({ name, pid, address: this.masters[i]!, http: `127.0.0.1:${this.#network.httpPorts[i]}` })),
      ...this.#agents.map(({ name, pid }, i) => ({
        name,
        pid,
        address: `${this.#network.agentHosts[i]!.ip}:${agentPort(this.#options, i)}`,
        http: `${this.#network.agentHosts[i]!.ip}:${this.#agentHttpPort(i)}`,
      })),
      ...this.#etcd.members.map(({ name, pid, endpoint }) => ({ name, pid, address: endpoint })),
      ...this.#frameworks.map(({ name, pid }, i) => {
        const { ports } = this.#network.frameworks[i]!;
        return { name, pid, address: `${LOOPBACK}:${ports.at(-1)}`, http: `${LOOPBACK}:${ports[0]}` };
      }),
    ];
  }

  /** Of each agent. */
  get workDirectories(): readonly string[] {
    return range(this.#options.agents, (i) => this.#workDirectory(i));
  }

  get etcdVersion(): string {
    return this.#etcd.version;
  }

  /** Stops the frameworks, so that they replace no task that is killed afterwards. */
  async stopFrameworks(): Promise<void> {
    await Promise.all(this.#frameworks.map((framework) => framework.stop(STOP_GRACE_MS)));
  }

  /** Ends frameworks and masters, then agents (their tasks go on), then etcd. */
  async stop(): Promise<void> {
    if (this.#stopping) return;
    this.#stopping = true;
    this.#cancelLook();
    this.#logRotator.stdin?.destroy();
    await this.stopFrameworks();
    await new Haproxy(join(this.directory, INGRESS)).stop(0);
    process.off("exit", this.#killHaproxy);
    await Promise.all(this.#masters.map((master) => master.stop(STOP_GRACE_MS)));
    await Promise.all(this.#agents.map((agent) => agent.stop(STOP_GRACE_MS)));
    this.#network.forwarder[Symbol.dispose]();
    await this.#etcd[Symbol.asyncDispose]();
  }

  #supervise(name: string, args: readonly string[]): Supervised {
    const { program, env, note, onDeath } = this.#options;
    let starts = 0;
    return new Supervised({
      name,
      command: [...program, ...args],
      env: withoutSettings(env, "MESARCH_"),
      logFile: join(this.directory, `${name}.log`),
      clock: systemClock,
      onStart: (pid) => {
        if (starts++ > 0) note(`${name} restarted (pid ${pid})`);
        this.#writeProcesses();
      },
      onEnd: (how, restartMs) => {
        this.#writeProcesses();
        onDeath?.(name);
        note(`${name} ${how}; restarting it in ${restartMs / 1_000} s (log: ${join(this.directory, `${name}.log`)})`);
      },
    });
  }

  #masterArgs(index: number): string[] {
    const own = masterFlags(`m${index}`, this.#options.basePort + index, undefined, this.#network.httpPorts[index]);
    // Only tests scale timeouts.
    if (scaled(1) > 1) own.push(...BUSY_MACHINE_FLAGS);
    if (this.#options.zk !== undefined) own.push(`--zk=${this.#options.zk}`);
    return [...own, `--etcd-endpoints=${this.#etcd.endpoints.join(",")}`, "--allow-drills", OPEN];
  }

  #agentHttpPort(index: number): number {
    return this.#network.httpPorts[this.#options.masters + index]!;
  }

  #workDirectory(index: number): string {
    return join(this.directory, `agent-${index}`);
  }

  #agentArgs(index: number): string[] {
    const { ip, hostname } = this.#network.agentHosts[index]!;
    const ownPorts = [...this.#network.grpcPorts, ...this.#network.httpPorts, ...this.#etcd.ports];
    const resources = `--resources=${share(index, this.#options.agents, ownPorts, this.#options.taskPorts)}`;
    const own = agentFlags(hostname, agentPort(this.#options, index), this.masters, ip, this.#agentHttpPort(index));
    return [...own, `--work-dir=${this.#workDirectory(index)}`, resources, "--allow-drills", OPEN];
  }

  /** For scripts that kill things: `processes.json` in the data directory says what runs, by name. */
  #writeProcesses(): void {
    replaceFileSync(join(this.directory, PROCESSES_FILE), JSON.stringify(this.processes, undefined, 2));
  }

  /** etcd members are looked at, since they tell nobody when they die. */
  #lookAfterEtcd(): void {
    const down = new Set<number>();
    const look = (): void => {
      this.#etcd.members.forEach((member, index) => {
        if (member.running || down.has(index) || this.#stopping) return;
        down.add(index);
        this.#writeProcesses();
        this.#options.onDeath?.(member.name);
        this.#options.note(`${member.name} died; restarting it in ${ETCD_RESTART_MS / 1_000} s`);
        systemClock.after(ETCD_RESTART_MS, () => {
          if (this.#stopping) return;
          this.#etcd
            .restart(index)
            .then(
              () => {
                this.#writeProcesses();
                this.#options.note(`${member.name} restarted (pid ${member.pid})`);
              },
              (error: unknown) => !this.#stopping && this.#options.note(`${member.name}: ${(error as Error).message}`),
            )
            .finally(() => down.delete(index));
        });
      });
      this.#cancelLook = systemClock.after(ETCD_LOOK_MS, look);
    };
    look();
  }
}

function masterAddresses({ masters, basePort }: DevOptions): string[] {
  return range(masters, (i) => `${LOOPBACK}:${basePort + i}`);
}

function agentPort({ basePort }: DevOptions, index: number): number {
  return basePort + AGENT_PORT_OFFSET + index;
}

async function checkFree(port: number, ip: string): Promise<void> {
  const server = createServer();
  await new Promise<void>((resolve, reject) => server.once("error", reject).listen(port, ip, resolve)).catch(portInUse(port));
  await new Promise((resolve) => server.close(resolve));
}

function portInUse(port: number): (cause: unknown) => never {
  return (cause) => {
    throw new MesarchError("conflict", `port ${port} is in use`, {
      remedy: "If another mesarch dev is running, stop it, or choose other ports with --base-port and --task-ports.",
      cause,
    });
  };
}

function range<T>(count: number, make: (index: number) => T): T[] {
  return Array.from({ length: count }, (_, index) => make(index));
}
