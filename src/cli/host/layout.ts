/**
 * The files and ports of a host that `mesarch setup` or `mesarch join` has set up.
 *
 *     /etc/mesarch
 *     ├── host.json                 the name, address and daemons of this host
 *     ├── <daemon>.yaml             the options of each daemon; operators may edit them
 *     ├── authority.key             unlocks the cluster's CA
 *     └── etcd
 *         ├── ca.pem, ca.key        etcd's own CA
 *         └── member.key, master.key    this host's key, once for each of the two users that need it
 *     /var/lib/mesarch
 *     ├── certificates/etcd.pem     this host's certificate of etcd's CA, which the master renews
 *     ├── master/backups            the master's scheduled snapshots
 *     └── <daemon>                  the state of each daemon
 *
 * Each file is replaced atomically, and each step compares the files with what it wants, so no step needs a log of its own.
 */
import { existsSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { DAEMONS, UNIT_USERS } from "../daemons/systemd-units.ts";

/** In the order in which they start. */
export const HOST_DAEMONS = ["etcd", ...DAEMONS] as const;
export type HostDaemon = (typeof HOST_DAEMONS)[number];
/** The daemons that keep an identity file in their state directory. */
export type ClientDaemon = "services" | "cron" | "ingress";

export const USERS: Readonly<Record<HostDaemon, string>> = { ...UNIT_USERS, etcd: "mesarch-etcd", agent: "root" };

/** Not etcd's default ports, because Debian's package starts a member of its own on those. */
export const ETCD_PORTS = { client: 6052, peer: 6053 } as const;

export interface HostPaths {
  readonly root: string;
  readonly configDirectory: string;
  readonly record: string;
  readonly environment: string;
  readonly authorityKey: string;
  readonly etcdCa: string;
  readonly etcdCaKey: string;
  readonly memberKey: string;
  readonly masterKey: string;
  readonly etcdCertificate: string;
  readonly etcdMembers: string;
  readonly backups: string;
  readonly lock: string;
  config(daemon: HostDaemon): string;
  state(daemon: HostDaemon): string;
  identity(daemon: ClientDaemon): string;
  /** These two are used only without systemd. */
  log(daemon: HostDaemon): string;
  pid(daemon: HostDaemon): string;
}

export function hostPaths(directory: string): HostPaths {
  const root = resolve(directory);
  const [etc, lib] = [join(root, "etc/mesarch"), join(root, "var/lib/mesarch")];
  return {
    root,
    configDirectory: etc,
    record: join(etc, "host.json"),
    environment: join(etc, "environment"),
    authorityKey: join(etc, "authority.key"),
    etcdCa: join(etc, "etcd/ca.pem"),
    etcdCaKey: join(etc, "etcd/ca.key"),
    memberKey: join(etc, "etcd/member.key"),
    masterKey: join(etc, "etcd/master.key"),
    etcdCertificate: join(lib, "certificates/etcd.pem"),
    etcdMembers: join(lib, "master/etcd-members"),
    backups: join(lib, "master/backups"),
    lock: join(root, "run/mesarch/host.lock"),
    config: (daemon) => join(etc, `${daemon}.yaml`),
    state: (daemon) => join(lib, daemon),
    identity: (daemon) => join(lib, daemon, "identity.pem"),
    log: (daemon) => join(root, "var/log/mesarch", `${daemon}.log`),
    pid: (daemon) => join(root, "run/mesarch", `${daemon}.pid`),
  };
}

/** The directories to which the daemons of this host write, including the default one of the host's containerd. Some may not exist. */
export function writtenDirectories(): string[] {
  const paths = hostPaths("/");
  return [...HOST_DAEMONS.map((daemon) => paths.state(daemon)), dirname(paths.log("master")), "/var/lib/containerd"];
}

/** Whether a daemon with this configuration file is the host's own, as opposed to one of several that were started by hand. */
export function isInstalled(daemon: HostDaemon, configFile: string | undefined): boolean {
  return configFile !== undefined && resolve(configFile) === hostPaths("/").config(daemon);
}

/** Whether setup or join has installed the daemon. A manual setup may use the same configuration file, with a supervisor of its own. */
export function isManaged(daemon: HostDaemon, configFile: string | undefined, paths: HostPaths = hostPaths("/")): boolean {
  return configFile === paths.config(daemon) && existsSync(paths.record);
}
