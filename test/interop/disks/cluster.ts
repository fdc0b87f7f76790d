/** Three secured hosts with journaled disks of their own, and a webhook that receives their notifications. They run no containers. */
import { join } from "node:path";
import type { Notification } from "../../../src/frameworks/services/features/notifications/channels/notification.ts";
import type * as Client from "../../support/clusters/app-cluster/client.ts";
import { CONFIGS } from "../../support/clusters/app-cluster/cluster.ts";
import { Btrfs } from "../../support/hosts/btrfs.ts";
import { installBtrfs } from "../../support/hosts/container-tools.ts";
import { eventually } from "../../support/time/eventually.ts";
import { type IsolatedHost, isolatedHosts, Isolation } from "../../support/hosts/isolated-hosts.ts";
import { JournaledDisk } from "../../support/hosts/journaled-disk.ts";
import type { Remote } from "../../support/hosts/remote-module.ts";
import { HostCluster } from "../../support/clusters/three-hosts/host-cluster.ts";
import type * as Webhook from "../../support/clusters/three-hosts/webhook.ts";

const DISK_MEBIBYTES = 6 * 1024;
const AGENT = "cgroups: off\nresources: cpus:4;mem:4096\n";

export class DiskCluster extends HostCluster {
  /** For `test.skipIf`. */
  static readonly missing = Isolation.missing ?? Btrfs.missing ?? JournaledDisk.missing;

  readonly client: Remote<typeof Client> = this.outside.load(import.meta.resolve("../../support/clusters/app-cluster/client.ts"));
  readonly #webhook: Remote<typeof Webhook> = this.outside.load(import.meta.resolve("../../support/clusters/three-hosts/webhook.ts"));

  static async start(): Promise<DiskCluster> {
    await using onFailure = new AsyncDisposableStack();
    const cluster = onFailure.use(new DiskCluster(await isolatedHosts(4, { diskMebibytes: DISK_MEBIBYTES })));
    await cluster.setUp({ ...CONFIGS, agent: AGENT }, ["cron", "ingress"], "--network-range none");
    // A journaled disk is not mounted while its host is off, so the admin needs a copy of the identity.
    cluster.outside.write("/root/identity.pem", await cluster.hosts[0]!.sh("cat /root/.config/mesarch/identity.pem"));
    await cluster.admin.connect(cluster.addresses, cluster.hosts[0]!.disk, join(cluster.outside.disk, "root/identity.pem"));
    const { address } = cluster.outside;
    await cluster.hosts[0]!.sh(`mesarch network restrict --allow ${address}`);
    await cluster.hosts[0]!.sh(`mesarch notify add team --webhook ${await cluster.#webhook.start(address)}`);
    for (const host of cluster.hosts) await host.sh("sync -f /etc");
    onFailure.move();
    return cluster;
  }

  protected override async prepare(host: IsolatedHost): Promise<void> {
    await host.sh("mount -t tmpfs -o mode=755 tmpfs /usr/local/sbin");
    await installBtrfs(host);
  }

  hostNamed(name: string | undefined): IsolatedHost {
    const host = this.hosts.find((each) => each.name === name || each.address === name);
    if (host === undefined) throw new Error(`there is no host ${name}`);
    return host;
  }

  /** Unlike `powerOn`, it does not wait for the other hosts. */
  async boot(host: IsolatedHost): Promise<void> {
    await host.boot();
    await this.prepare(host);
    await host.sh("mesarch host start");
  }

  /** Returns each notification since that time as text: its event and title, and a line for each item. */
  async notifications(since: number): Promise<string[]> {
    const received: Notification[] = await this.#webhook.received();
    return received
      .filter(({ time }) => Date.parse(time) >= since)
      .map(({ event, title, items }) =>
        [`${event}: ${title}`, ...items.map(({ kind, subject, message }) => `${kind} ${subject}: ${message}`)].join("\n"),
      );
  }

  /** Waits for a notification that matches all the patterns. */
  untilNotified(since: number, ...patterns: readonly (RegExp | string)[]): Promise<string> {
    return eventually(`a notification with ${patterns.join(" and ")}`, async () => {
      const all = await this.notifications(since);
      return all.find((text) => patterns.every((pattern) => new RegExp(pattern).test(text))) ?? Promise.reject(new Error(all.join("\n\n")));
    });
  }

  /** Returns the daemons' last warnings, for the report of a failed test. */
  async logs(): Promise<string> {
    const script = `df -m /var; for log in /var/log/mesarch/*.log; do echo "$(hostname) $log"; grep -aE '"(warn|error|fatal)"|exited' $log | tail -n 4 | cut -c -400; done`;
    return (await Promise.all(this.hosts.map((host) => host.sh(script).catch(String)))).join("\n");
  }
}
