/** Generates a daemon's commented configuration file from its option declarations. */
import { stringify } from "yaml";
import { type Declarations, kebab, type Option } from "../../src/cli/config/declare.ts";
import { daemonOptions } from "../../src/cli/config/owners.ts";
import type { Daemon } from "../../src/cli/daemons/systemd-units.ts";

const WIDTH = 110;
/** Their defaults are those of the host that builds the package. */
const NAMED_LIKE_HOST = new Set(["name", "hostname"]);

/** A copy of the example starts a secured daemon. */
const ACTIVE: Readonly<Record<Daemon, Readonly<Record<string, string>>>> = {
  master: { requireSecurity: "true", authorityKey: "/etc/mesarch/authority.key" },
  agent: { requireSecurity: "true", joinToken: "/etc/mesarch/agent.token" },
  services: { identity: "/var/lib/mesarch/services/identity.pem", token: "/etc/mesarch/services.token" },
  cron: { identity: "/var/lib/mesarch/cron/identity.pem", token: "/etc/mesarch/cron.token" },
  ingress: { identity: "/var/lib/mesarch/ingress/identity.pem", token: "/etc/mesarch/ingress.token" },
};

export function exampleConfig(daemon: Daemon): string {
  const header = comment(
    `The options of mesarch-${daemon}.service, which reads /etc/mesarch/${daemon}.yaml. "mesarch setup" and "mesarch join" write that file. ` +
      `Copy lines from here, check it with "mesarch config validate", and restart the unit. Disabled lines show the defaults.`,
  );
  const options = Object.entries<Option<unknown>>(daemonOptions[daemon] as Declarations);
  const sections = [...Map.groupBy(options, ([, { group }]) => group)].flatMap(([group, members]) => [
    `### ${group}`,
    ...members.map(([key, option]) => entry(key, option, ACTIVE[daemon][key])),
  ]);
  return `${[header, ...sections].join("\n\n")}\n`;
}

function entry(key: string, option: Option<unknown>, active: string | undefined): string {
  if (active !== undefined) return `${comment(option.doc)}\n${kebab(key)}: ${active}`;
  if (NAMED_LIKE_HOST.has(key)) return `${comment(`${option.doc}; default: the host's name`)}\n#${kebab(key)}:`;
  const value = option.default === undefined ? "" : option.show(option.default as never);
  const choices = option.kind === "choice" ? ` (${option.placeholder})` : "";
  // The failsafe schema quotes only what YAML's syntax requires. The configuration reader takes every scalar as it is written.
  const written = value === "" ? "" : ` ${stringify(value, { schema: "failsafe", lineWidth: 0 }).trimEnd()}`;
  return `${comment(option.doc + choices)}\n#${kebab(key)}:${written}`;
}

function comment(text: string): string {
  const lines = text.match(new RegExp(`\\S.{0,${WIDTH}}(?=\\s|$)|\\S+`, "g")) ?? [];
  return lines.map((line) => `# ${line}`).join("\n");
}
