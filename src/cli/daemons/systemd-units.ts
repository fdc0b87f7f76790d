/** The systemd units of the daemons, as the Debian package installs them. */

export const DAEMONS = ["master", "agent", "services", "cron", "ingress"] as const;
export type Daemon = (typeof DAEMONS)[number];

/** The agent runs as root, because it starts tasks as other users. */
export const UNIT_USERS = { master: "mesarch-master", services: "mesarch-services", cron: "mesarch-cron", ingress: "mesarch-ingress" } as const;

interface Unit {
  readonly description: string;
  readonly command: string;
  /** Only an order: these units need not be on this host. At a shutdown they stop after this one. */
  readonly after: string;
  readonly settings: string;
}

function unprivileged(daemon: keyof typeof UNIT_USERS): string {
  return `User=${UNIT_USERS[daemon]}
# The readiness message comes from a child process, systemd-notify.
NotifyAccess=all
StateDirectory=mesarch/${daemon}
StateDirectoryMode=0700
LogsDirectory=mesarch/${daemon}
LogsDirectoryMode=0750
NoNewPrivileges=yes
ProtectSystem=full
ProtectHome=yes
PrivateTmp=yes
PrivateDevices=yes`;
}

const UNITS: Readonly<Record<Daemon, Unit>> = {
  master: {
    description: "mesarch master",
    command: "master",
    after: "mesarch-etcd.service etcd.service",
    settings: `${unprivileged("master")}
# The master keeps running if a backup or its copy command runs out of memory.
OOMPolicy=continue`,
  },
  agent: {
    description: "mesarch agent",
    command: "agent",
    after: "containerd.service mesarch-master.service",
    settings: `# With User=, also set NotifyAccess=all. Do not add options that create a mount namespace, such as PrivateTmp=:
# the network namespaces of tasks are mounts, and a restarted agent would lose them.
# Exit code 0: the agent was asked to stop, or an operator removed it permanently.
RestartPreventExitStatus=0
# Tasks keep running when the agent exits, or when one of them runs out of memory.
KillMode=process
OOMPolicy=continue
# An agent that does not run as root keeps its tasks, with their limits, inside this unit.
Delegate=yes
DelegateSubgroup=mesarch-agent
TasksMax=infinity`,
  },
  services: {
    description: "mesarch services framework",
    command: "service serve",
    after: "mesarch-master.service",
    settings: `${unprivileged("services")}
# Allows dns-port: 53.
AmbientCapabilities=CAP_NET_BIND_SERVICE`,
  },
  cron: { description: "mesarch cron framework", command: "cron serve", after: "mesarch-master.service", settings: unprivileged("cron") },
  ingress: {
    description: "mesarch ingress",
    command: "ingress",
    after: "mesarch-master.service",
    settings: `${unprivileged("ingress")}
AmbientCapabilities=CAP_NET_BIND_SERVICE
# HAProxy keeps serving when the daemon exits.
KillMode=process
OOMPolicy=continue`,
  },
};

function renewal(program: string): string {
  const properties = "--property=ConditionPathExists=/etc/mesarch/host.json --property=PartOf=mesarch-master.service";
  return `# Replaces the certificates that expired while the host was off. It has its own unit, because it needs root and waits for a quorum.
ExecStartPost=-+systemd-run --quiet --no-block --collect --unit=mesarch-renew ${properties} ${program} host renew
`;
}

/** Returns the text of `mesarch-<daemon>.service`. `program` is the command line that starts mesarch, quoted for systemd. */
export function unitFile(daemon: Daemon, program = "/usr/bin/mesarch"): string {
  const { description, command, after, settings } = UNITS[daemon];
  const config = `/etc/mesarch/${daemon}.yaml`;
  return `[Unit]
Description=${description}
Documentation=file:/usr/share/doc/mesarch/docs/start/install.md
Wants=network-online.target
After=network-online.target ${after}
AssertPathExists=${config}
StartLimitIntervalSec=0

[Service]
Type=notify
ExecStart=${program} ${command} --config ${config}
ExecReload=/bin/sh -c 'kill -HUP "$$MAINPID"'
EnvironmentFile=-/etc/mesarch/environment
SyslogIdentifier=mesarch-${daemon}
Restart=always
RestartSec=1
# Compiled code is cached there, for quicker starts.
CacheDirectory=mesarch-${daemon}
Environment=XDG_CACHE_HOME=%C/mesarch-${daemon}
${settings}
${daemon === "master" ? renewal(program) : ""}
[Install]
WantedBy=multi-user.target
`;
}
