/**
 * The production guide's secured cluster on isolated hosts: three hosts that each run etcd, a master, an agent and both frameworks.
 * The client and the admin are on a fourth host.
 */
import { eventually } from "../../time/eventually.ts";
import { type IsolatedHost, isolatedHosts } from "../../hosts/isolated-hosts.ts";
import type { Remote } from "../../hosts/remote-module.ts";
import type * as Client from "./client.ts";
import { HostCluster } from "./host-cluster.ts";
import { applyDifferences } from "../../hosts/differences.ts";

export const FRAMEWORKS = ["services", "cron"] as const;

/** Responds with the id of its task. */
export const WEB_SERVER = "http.createServer((_, response) => response.end(process.env.MESOS_TASK_ID)).listen(process.env.PORT0)";

export const isOn = (host: IsolatedHost, instance: string): boolean => instance.startsWith(`${host.address}:`);

export class ThreeHosts extends HostCluster {
  readonly client: Remote<typeof Client> = this.outside.load(import.meta.resolve("./client.ts"));
  #hasIngresses = false;

  /** `configs` has the text of configuration files, by daemon. */
  static async start(configs: Readonly<Record<string, string>> = {}, { hasIngresses = false, hostOptions = {} } = {}): Promise<ThreeHosts> {
    await using onFailure = new AsyncDisposableStack();
    const cluster = onFailure.use(new ThreeHosts(await isolatedHosts(4, hostOptions)));
    cluster.#hasIngresses = hasIngresses;
    await cluster.setUp({ agent: "cgroups: off\nresources: cpus:4;mem:4096\n", ...configs });
    // The client looks up the instances and connects to them directly.
    await cluster.hosts[0]!.sh(`mesarch network restrict --allow ${cluster.outside.address}`);
    onFailure.move();
    return cluster;
  }

  protected override async prepare(host: IsolatedHost): Promise<void> {
    await applyDifferences(host, this.hosts);
    if (this.#hasIngresses) await host.provide("haproxy");
  }

  /** Deploys a web server, by default with three instances, and returns them when they are listed. */
  async deploy(id: string, more: object = {}): Promise<string[]> {
    const healthChecks = [{ path: "/", intervalSeconds: 2, timeoutSeconds: 60 }];
    // A move to a host that has returned would replace an instance in the middle of the next power cut.
    const fields = { instances: 3, cpus: 0.1, mem: 128, healthChecks, rebalance: false };
    const definition = { id, args: ["/run/bin/node", "-e", WEB_SERVER], ...fields, ...more };
    await eventually(`the definition of ${id}`, () => this.admin.callServices("PUT", `/v2/apps/${id}?force=true`, definition));
    return this.#untilDeployed(id, definition.instances);
  }

  /** Restarts the service until the host has some of its instances but not all, and returns them. */
  async spreadTo(host: IsolatedHost, id: string): Promise<string[]> {
    return eventually(`an instance of ${id} on ${host.name}`, async () => {
      const instances = await this.#untilDeployed(id);
      if (instances.some((each) => isOn(host, each)) && !instances.every((each) => isOn(host, each))) return instances;
      await this.admin.callServices("POST", `/v2/apps/${id}/restart`);
      return false;
    });
  }

  /** Waits until the DNS servers of the hosts give the same answer, and it meets the condition. */
  untilListed(id: string, reason: string, condition: (instances: string[]) => boolean, hosts = this.hosts): Promise<string[]> {
    return eventually(`${id}: ${reason}`, async () => {
      const answers = await Promise.all(hosts.map(({ address }) => this.client.lookUp(address, id)));
      if (new Set(answers.map(String)).size === 1 && condition(answers[0]!)) return answers[0]!;
      throw new Error(`the answers are ${JSON.stringify(answers)}`);
    });
  }

  async #untilDeployed(id: string, count: number = 3): Promise<string[]> {
    await eventually("the end of all deployments", async () => ((await this.admin.callServices("GET", "/v2/deployments")) as unknown[]).length === 0);
    return this.untilListed(id, `${count} instances`, ({ length }) => length === count);
  }
}
