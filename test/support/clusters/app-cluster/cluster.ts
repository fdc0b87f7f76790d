/**
 * A cluster for whole applications, as `mesarch setup` and `join` create it: with containerd and runc, the cluster network, names,
 * ingresses and cron. The outside host has the client, an image registry and the hosts' name server.
 */
import { SYSTEM_PATH } from "../../../../src/util/programs/environment.ts";
import { CONTAINER_AGENT, ContainerHosts, installBtrfs, installContainerTools } from "../../hosts/container-tools.ts";
import { eventually } from "../../time/eventually.ts";
import { missingProgram } from "../../hosts/host-programs.ts";
import { type IsolatedHost, isolatedHosts, type IsolatedHostsOptions } from "../../hosts/isolated-hosts.ts";
import type { Remote } from "../../hosts/remote-module.ts";
import { HostCluster } from "../three-hosts/host-cluster.ts";
import type * as Client from "./client.ts";
import { BASE_LAYER } from "./layers.ts";
import type * as Registry from "./registry.ts";
import { applyDifferences } from "../../hosts/differences.ts";

const REGISTRY = "registry.example";
const PROGRAMS = ["containerd", "haproxy", "unbound", "curl", "btrfs"];

/** Long timeouts keep a busy machine from causing elections, and rare heartbeats save its time. */
export const CONFIGS: Readonly<Record<string, string>> = {
  master: "warm-up: false\npeer-heartbeat: 400ms\npeer-silence: 3s\nlease-ttl: 12s\n",
  etcd: "heartbeat-interval: 400\nelection-timeout: 2000\n",
  agent: `${CONTAINER_AGENT}docker-registry: ${REGISTRY}\nplain-registries: ${REGISTRY}\n`,
};

export interface AppClusterOptions {
  /** Default: 1. */
  readonly hosts?: number;
  /** The number of hosts that run all daemons. The others run only an agent. Default: all hosts. */
  readonly masters?: number;
  /** Daemons to leave out. */
  readonly without?: readonly string[];
  /** More lines for the configuration files, by daemon. */
  readonly configs?: Readonly<Record<string, string>>;
  readonly setupFlags?: string;
  /** Leaves out the long timeouts of `CONFIGS`. */
  readonly hasDefaultTiming?: boolean;
  readonly hostOptions?: IsolatedHostsOptions;
  /** Gives each host some of the rows of differences.ts. */
  readonly hostsDiffer?: boolean;
  /** Runs on each host before `mesarch setup`. */
  readonly install?: (host: IsolatedHost, cluster: AppCluster) => Promise<void>;
}

export class AppCluster extends HostCluster {
  /** For `test.skipIf`. */
  static readonly missing = ContainerHosts.missing ?? missingProgram(...PROGRAMS);

  readonly client: Remote<typeof Client> = this.outside.load(import.meta.resolve("./client.ts"));
  readonly #registry: Remote<typeof Registry> = this.outside.load(import.meta.resolve("./registry.ts"));
  #hostsDiffer = false;

  static async start(options: AppClusterOptions = {}): Promise<AppCluster> {
    const { hosts = 1, masters = hosts, without, configs = {}, setupFlags, install, hasDefaultTiming = false, hostOptions } = options;
    const defaults: typeof CONFIGS = hasDefaultTiming ? { agent: CONFIGS["agent"]! } : CONFIGS;
    await using onFailure = new AsyncDisposableStack();
    const cluster = onFailure.use(new AppCluster(await isolatedHosts(hosts + 1, { ...hostOptions, runsContainers: true }), masters));
    cluster.#hostsDiffer = options.hostsDiffer === true;
    await cluster.#registry.start(cluster.outside.address, [REGISTRY, "outside.example"]);
    const extended = Object.entries(configs).map(([daemon, text]) => [daemon, (defaults[daemon] ?? "") + text]);
    for (const host of cluster.hosts) await install?.(host, cluster);
    await cluster.setUp({ ...defaults, ...Object.fromEntries(extended) }, without, setupFlags);
    await eventually("the services framework", () => cluster.admin.callServices("GET", "/v2/deployments"));
    onFailure.move();
    return cluster;
  }

  protected override async prepare(host: IsolatedHost): Promise<void> {
    if (this.#hostsDiffer) await applyDifferences(host, this.hosts);
    host.write("/etc/resolv.conf", `nameserver ${this.outside.address}\n`);
    await installContainerTools(host, ["containerd", "unbound", "curl"]);
    await host.provide("haproxy");
    await installBtrfs(host);
  }

  /**
   * Builds an image from busybox and the scripts of further layers, and returns its full name. Definitions can also use `name` alone,
   * such as `redis:7`. `config` has the fields of an OCI image, such as `Cmd`.
   */
  async pushImage(name: string, layers: readonly string[] = [], config: object = {}): Promise<string> {
    await this.#registry.push(name, [BASE_LAYER, ...layers], { Env: [`PATH=${SYSTEM_PATH}`], ...config });
    return `${REGISTRY}/${name}`;
  }

  /** Runs `mesarch service apply` on the first host, and returns its output. */
  apply(definition: object): Promise<string> {
    this.hosts[0]!.write("/root/definition.json", JSON.stringify(definition));
    return this.hosts[0]!.sh("mesarch service apply definition.json --timeout 2m 2>&1");
  }

  /** Returns the daemons' last warnings and the tasks' last errors, for the report of a failed test. */
  async logs(): Promise<string> {
    const script = `for log in /var/log/mesarch/*.log; do echo "$(hostname) $log"; grep -aiE 'warn|error' $log | tail -n 8 | cut -c -400; done
      find /var/lib/mesarch/agent/sandboxes/ -maxdepth 2 -name stderr -size +0 -exec tail -v -n 8 {} + || true`;
    return (await Promise.all(this.hosts.map((host) => host.sh(script).catch(String)))).join("\n");
  }
}
