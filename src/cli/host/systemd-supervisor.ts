/** Runs a host's daemons as systemd units. */
import { existsSync } from "node:fs";
import { unitFile } from "../daemons/systemd-units.ts";
import { type HostFiles, readText } from "./files.ts";
import { type HostDaemon, USERS } from "./layout.ts";
import { ownProgram, runHostCommand } from "./programs.ts";
import type { Supervisor } from "./supervisor.ts";

const PACKAGED_UNITS = ["/usr/lib/systemd/system", "/lib/systemd/system"];
const HEADER = "# Written by mesarch setup or mesarch join. Change it with systemctl edit.\n";

const unitOf = (daemon: HostDaemon): string => `mesarch-${daemon}.service`;

export function systemdSupervisor(files: HostFiles, etcd: string | undefined): Supervisor {
  /** A unit of the package, or one that an operator wrote, is used as it is. */
  async function install(daemon: HostDaemon): Promise<void> {
    const path = `/etc/systemd/system/${unitOf(daemon)}`;
    const present = await readText(path);
    const isPackaged = PACKAGED_UNITS.some((directory) => existsSync(`${directory}/${unitOf(daemon)}`));
    if (present === undefined ? isPackaged : !present.startsWith(HEADER)) return;
    const text = daemon === "etcd" ? etcdUnit(etcd!) : unitFile(daemon, ownProgram().map(quoted).join(" "));
    await files.write(path, HEADER + text, { mode: 0o644 });
  }

  const property = async (daemon: HostDaemon, name: string): Promise<string> =>
    (await runHostCommand("systemctl", ["show", "--value", `--property=${name}`, unitOf(daemon)])).trim();
  const isStarted = async (daemon: HostDaemon): Promise<boolean> => !["inactive", "failed"].includes(await property(daemon, "ActiveState"));

  return {
    async start(daemon) {
      await files.account(daemon);
      await install(daemon);
      // Enabling also reloads the unit files.
      await runHostCommand("systemctl", ["enable", "--quiet", unitOf(daemon)]);
      await runHostCommand("systemctl", ["start", unitOf(daemon)]);
    },
    async stop(daemon) {
      if (await isStarted(daemon)) await runHostCommand("systemctl", ["stop", unitOf(daemon)]);
    },
    async disable(daemon) {
      if ((await property(daemon, "UnitFileState")) === "enabled") await runHostCommand("systemctl", ["disable", "--quiet", unitOf(daemon)]);
    },
    isStarted,
    async countRestarts(daemon) {
      const restarts = async (): Promise<number> => Number(await property(daemon, "NRestarts"));
      const before = await restarts();
      return async () => (await restarts()) - before;
    },
    logTail: (daemon, lines) => runHostCommand("journalctl", ["--unit", unitOf(daemon), "--lines", String(lines), "--output=cat", "--no-pager"]),
    logCommand: (daemon) => `journalctl -u ${unitOf(daemon)}`,
  };
}

/** The type is not `notify`, because etcd reports readiness only with a quorum, and a host must finish booting without one. */
export function etcdUnit(program: string): string {
  return `[Unit]
Description=etcd member of mesarch
Wants=network-online.target
After=network-online.target
StartLimitIntervalSec=0

[Service]
Type=exec
ExecStart=${quoted(program)} --config-file /etc/mesarch/etcd.yaml
${process.arch === "arm64" ? "Environment=ETCD_UNSUPPORTED_ARCH=arm64\n" : ""}User=${USERS.etcd}
# The members connect directly, even if systemd's DefaultEnvironment= names a proxy.
Environment=NO_PROXY=* no_proxy=*
Restart=always
RestartSec=1
# A member that has lost its peers may not finish its shutdown. Killing it loses no data.
TimeoutStopSec=25
LimitNOFILE=65536
NoNewPrivileges=yes
ProtectSystem=full
PrivateTmp=yes
PrivateDevices=yes

[Install]
WantedBy=multi-user.target
`;
}

function quoted(argument: string): string {
  return /^[\w./@+-]+$/.test(argument) ? argument : `"${argument.replaceAll(/["\\]/g, "\\$&").replaceAll(/[%$]/g, "$&$&")}"`;
}
