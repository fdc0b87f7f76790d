/** A secured cluster that `mesarch setup` and `mesarch join` create on isolated hosts. */
import { eventually } from "../../time/eventually.ts";
import type { IsolatedHost, isolatedHosts } from "../../hosts/isolated-hosts.ts";
import type { Remote } from "../../hosts/remote-module.ts";
import type * as Admin from "./admin.ts";

export class HostCluster implements AsyncDisposable {
  readonly hosts: readonly IsolatedHost[];
  /** The host of the admin and the clients. It is not in the cluster. */
  readonly outside: IsolatedHost;
  readonly admin: Remote<typeof Admin>;
  readonly [Symbol.asyncDispose]: () => Promise<void>;
  readonly #masters: number;

  /** The last host stays outside. The first `masters` hosts run all daemons, and the others only an agent. */
  protected constructor({ hosts, end }: Awaited<ReturnType<typeof isolatedHosts>>, masters = hosts.length - 1) {
    this.hosts = hosts.slice(0, -1);
    this.outside = hosts.at(-1)!;
    this.admin = this.outside.load(import.meta.resolve("./admin.ts"));
    this[Symbol.asyncDispose] = end;
    this.#masters = masters;
  }

  /** Called after each boot of a host, before its daemons start. */
  protected async prepare(_host: IsolatedHost): Promise<void> {}

  /** `configs` has the text of configuration files, by daemon. */
  protected async setUp(configs: Readonly<Record<string, string>>, without: readonly string[] = [], setupFlags = ""): Promise<void> {
    for (const host of this.hosts) {
      for (const [daemon, text] of Object.entries(configs)) host.write(`/etc/mesarch/${daemon}.yaml`, text);
      await this.prepare(host);
    }
    const first = this.hosts[0]!;
    const flags = without.length === 0 ? "" : `--without ${without.join()}`;
    const joins = (await first.sh(`mesarch setup ${flags} ${setupFlags}`)).split("\n").filter((line) => line.startsWith("mesarch join "));
    const join = (asMaster: boolean): string => `${joins.find((line) => line.includes("--master") === asMaster)} --timeout 2m`;
    for (const host of this.hosts.slice(1, this.#masters)) await host.sh(`${join(true)} ${flags}`);
    for (const host of this.hosts.slice(this.#masters)) await host.sh(join(false));
    await this.admin.connect(this.addresses.slice(0, this.#masters), first.disk);
    await this.untilComplete();
  }

  get addresses(): string[] {
    return this.hosts.map(({ address }) => address);
  }

  without(host: IsolatedHost): IsolatedHost[] {
    return this.hosts.filter((each) => each !== host);
  }

  async untilComplete(): Promise<void> {
    await eventually("all masters, agents and etcd members", async () => {
      const { masters, agentsConfirmed, overview } = await this.admin.status();
      const members = overview!.etcd.filter(({ healthy }) => healthy).length;
      return masters === this.#masters && members === this.#masters && agentsConfirmed === this.hosts.length;
    });
  }

  async powerOn(host: IsolatedHost): Promise<void> {
    await host.boot();
    await this.prepare(host);
    await host.sh("mesarch host start");
    await this.untilComplete();
  }

  /** Signals a daemon. Its supervisor restarts it a second after it has exited. */
  async signal(host: IsolatedHost, daemon: string, signal: "STOP" | "CONT" | "TERM" | "KILL" | "HUP"): Promise<void> {
    const children = `grep -ls "^PPid:.$(cat /run/mesarch/${daemon}.pid)$" /proc/[0-9]*/status | cut -d/ -f3`;
    await host.sh(`kill -${signal} $(${children})`);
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
