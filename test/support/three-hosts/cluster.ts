/**
 * The production guide's secured cluster on isolated hosts: three hosts that each run etcd, a master, an agent and both frameworks.
 * The client and the admin are on a fourth host.
 */
import { eventually } from "../eventually.ts";
import { type IsolatedHost, isolatedHosts } from "../isolated-hosts.ts";
import type { Remote } from "../remote-module.ts";
import type * as Admin from "./admin.ts";
import type * as Client from "./client.ts";

export const FRAMEWORKS = ["services", "cron"] as const;

/** Responds with the id of its task. */
export const WEB_SERVER = "http.createServer((_, response) => response.end(process.env.MESOS_TASK_ID)).listen(process.env.PORT0)";

export const isOn = (host: IsolatedHost, instance: string): boolean => instance.startsWith(`${host.address}:`);

export class ThreeHosts implements AsyncDisposable {
  readonly hosts: readonly IsolatedHost[];
  readonly admin: Remote<typeof Admin>;
  readonly client: Remote<typeof Client>;
  readonly [Symbol.asyncDispose]: () => Promise<void>;

  private constructor({ hosts, end }: Awaited<ReturnType<typeof isolatedHosts>>) {
    this.hosts = hosts.slice(0, 3);
    this.admin = hosts[3]!.load(import.meta.resolve("./admin.ts"));
    this.client = hosts[3]!.load(import.meta.resolve("./client.ts"));
    this[Symbol.asyncDispose] = end;
  }

  /** `configs` has the text of configuration files, by daemon. */
  static async start(configs: Readonly<Record<string, string>> = {}): Promise<ThreeHosts> {
    await using onFailure = new AsyncDisposableStack();
    const cluster = onFailure.use(new ThreeHosts(await isolatedHosts(4)));
    for (const [daemon, text] of Object.entries({ agent: "cgroups: off\nresources: cpus:4;mem:4096\n", ...configs })) {
      for (const host of cluster.hosts) host.write(`/etc/mesarch/${daemon}.yaml`, text);
    }
    const [first, ...others] = cluster.hosts;
    const printed = await first!.sh("mesarch setup");
    const join = printed.split("\n").find((line) => line.startsWith("mesarch join ") && line.includes("--master"));
    for (const host of others) await host.sh(`${join} --timeout 2m`);
    await cluster.admin.connect(cluster.addresses, first!.disk);
    await cluster.untilComplete();
    onFailure.move();
    return cluster;
  }

  get addresses(): string[] {
    return this.hosts.map(({ address }) => address);
  }

  without(host: IsolatedHost): IsolatedHost[] {
    return this.hosts.filter((each) => each !== host);
  }

  async untilComplete(): Promise<void> {
    await eventually("three masters, agents and etcd members", async () => {
      const { masters, agentsConfirmed, overview } = await this.admin.status();
      return masters === 3 && agentsConfirmed === 3 && overview!.etcd.filter(({ healthy }) => healthy).length === 3;
    });
  }

  async powerOn(host: IsolatedHost): Promise<void> {
    await host.boot();
    await host.sh("mesarch host start");
    await this.untilComplete();
  }

  /** Signals a daemon. Its supervisor restarts it a second after it has exited. */
  async signal(host: IsolatedHost, daemon: string, signal: "STOP" | "CONT" | "TERM" | "KILL"): Promise<void> {
    const children = `grep -ls "^PPid:.$(cat /run/mesarch/${daemon}.pid)$" /proc/[0-9]*/status | cut -d/ -f3`;
    await host.sh(`kill -${signal} $(${children})`);
  }

  /** Deploys three instances of a web server, and returns them when they are listed. */
  async deploy(id: string, more: object = {}): Promise<string[]> {
    const healthChecks = [{ path: "/", intervalSeconds: 2, timeoutSeconds: 60 }];
    const definition = { id, args: ["/run/bin/node", "-e", WEB_SERVER], instances: 3, cpus: 0.1, mem: 128, healthChecks, ...more };
    await eventually(`the definition of ${id}`, () => this.admin.callServices("PUT", `/v2/apps/${id}?force=true`, definition));
    return this.#untilDeployed(id);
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

  async moveLeader(to: IsolatedHost): Promise<void> {
    await moveRole("the leader", to, this.admin.leader, () => this.admin.stepDown());
  }

  async moveEtcdLeader(to: IsolatedHost): Promise<void> {
    await moveRole("etcd's leader", to, this.admin.etcdLeader, (from) => this.admin.moveEtcdLeader(from, to.address));
  }

  async moveFramework(name: string, to: IsolatedHost): Promise<void> {
    const restartOthers = (): Promise<unknown> => Promise.all(this.without(to).map((host) => this.signal(host, name, "KILL")));
    await moveRole(name, to, () => this.admin.active(name), restartOthers);
  }

  async #untilDeployed(id: string): Promise<string[]> {
    await eventually("the end of all deployments", async () => ((await this.admin.callServices("GET", "/v2/deployments")) as unknown[]).length === 0);
    return this.untilListed(id, "three instances", ({ length }) => length === 3);
  }
}

async function moveRole(
  role: string,
  to: IsolatedHost,
  find: () => Promise<string | undefined>,
  move: (from: string) => Promise<unknown>,
): Promise<void> {
  await eventually(`${role} on ${to.name}`, async () => {
    const from = await find();
    if (from !== undefined && from !== to.address) await move(from);
    return from === to.address;
  });
}
