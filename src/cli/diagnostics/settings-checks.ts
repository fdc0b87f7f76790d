/** Names the settings that differ among the running masters, because the cluster's behaviour then depends on which one leads. */
import { kebab } from "../config/declare.ts";
import { masterOptions } from "../config/master-options.ts";
import { INHERITED_OPTIONS, WITHHELD_OPTIONS } from "../config/shared-settings.ts";
import { type Finding, ok, orElse, skipped, someOf, warning } from "./finding.ts";
import type { DaemonFlags } from "./tenant-checks.ts";

type Flags = DaemonFlags["flags"];

const UNSET = "not set";
const MAX_VALUE_LENGTH = 80;
const remedyIn = (file: string): string =>
  `Unless that is intended, give it one value in /etc/mesarch/${file} or wherever you set it, and restart the masters that you changed.`;

/** `running` has the names of all running masters. */
export function checkMasterSettings(daemons: readonly DaemonFlags[], running: readonly string[]): readonly Finding[] {
  if (running.length < 2) return [];
  const masters = daemons.filter(({ kind }) => kind === "master");
  const variables = new Set(masters.flatMap(({ flags }) => [...(variablesOf(flags)?.keys() ?? [])]));
  const unread = running.filter((name) => !masters.some((master) => master.name === name));
  const findings = [
    ...[...INHERITED_OPTIONS, ...WITHHELD_OPTIONS].flatMap((key) => compare(kebab(key), "master.yaml", masters, (flags) => optionOf(flags, key))),
    ...[...variables].flatMap((name) => compare(name, "environment", masters, (flags) => variableOf(flags, name))),
  ];
  if (unread.length > 0) {
    const remedy = "Run this command as an admin, on a host that reaches their HTTP ports.";
    findings.push(skipped("master-settings", `the settings of ${someOf(unread)} cannot be read`, remedy));
  }
  return orElse(findings, ok("master-settings", `no difference was found among ${someOf(running)}`));
}

/** `read` returns undefined for a master whose release does not report the setting. */
function compare(setting: string, file: string, masters: readonly DaemonFlags[], read: (flags: Flags) => string | undefined): Finding[] {
  const byValue = Map.groupBy(masters, ({ flags }) => read(flags));
  byValue.delete(undefined);
  if (byValue.size < 2) return [];
  const values = [...byValue].map(([value, some]) => `${value!.slice(0, MAX_VALUE_LENGTH) || "empty"} (${someOf(some.map(({ name }) => name))})`);
  return [warning("master-settings", `${setting} differs among the masters: ${values.join("; ")}`, remedyIn(file))];
}

function optionOf(flags: Flags, key: keyof typeof masterOptions): string | undefined {
  // The flags with these two names follow Mesos.
  if (key === "agentPingTimeout") return `${flags["max_agent_ping_timeouts"]} pings`;
  if (key === "offerTimeout") return flags["offer_timeout"] ?? UNSET;
  return flags[kebab(key).replaceAll("-", "_")] ?? (masterOptions[key].default === undefined ? UNSET : undefined);
}

function variablesOf(flags: Flags): URLSearchParams | undefined {
  return flags["telemetry"] === undefined ? undefined : new URLSearchParams(flags["telemetry"]);
}

function variableOf(flags: Flags, name: string): string | undefined {
  const variables = variablesOf(flags);
  return variables && (variables.get(name) ?? UNSET);
}
