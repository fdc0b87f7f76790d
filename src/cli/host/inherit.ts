/** Gives a new master the shared settings of the master that admitted it. Whatever this host has configured already stays. */
import { existsSync } from "node:fs";
import { parseEnv } from "node:util";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { compile, ConfigError, settingsOf } from "../config/compile.ts";
import { envName, isBlank, kebab, type Option } from "../config/declare.ts";
import { readConfigFile } from "../config/file.ts";
import { checkMaster, masterOptions } from "../config/master-options.ts";
import {
  type Environment,
  INHERITED_OPTIONS,
  inheritedVariables,
  SECURITY_OPTIONS,
  type SharedSettings,
  telemetryVariables,
} from "../config/shared-settings.ts";
import { readText } from "./files.ts";
import type { Host, Step } from "./host.ts";

type Options = Readonly<Record<string, unknown>>;

/** Two names of one option. */
const PASSWORD_OPTIONS: readonly string[] = ["credentials", "http-credentials"];

export interface Inheritance {
  readonly options: Options;
  readonly variables: Readonly<Record<string, string>>;
  /** The names of the other master's settings that this host will lack. */
  readonly lacking: readonly string[];
}

/** The other master may be of another release, so only settings that this one knows and accepts are taken. */
export function decideInheritance(offered: SharedSettings, ownOptions: Options, ownEnv: Environment): Inheritance {
  const entries = INHERITED_OPTIONS.flatMap((key) => {
    const text = offered.options[kebab(key)];
    return text === undefined || kebab(key) in ownOptions ? [] : [[kebab(key), fileValue(masterOptions[key] as Option<unknown>, text)] as const];
  });
  const conflicts = problemsOf({ ...ownOptions, ...Object.fromEntries(entries) }).difference(problemsOf(ownOptions));
  const options = conflicts.size === 0 ? Object.fromEntries(entries) : {};
  // With a mixture, this host's credentials could be sent to the other's collector.
  const variables = telemetryVariables(ownEnv).length === 0 ? inheritedVariables(offered.variables) : {};
  const skipped = Object.keys({ ...offered.options, ...offered.variables }).filter((name) => !(name in options || name in variables));
  const lacking = [...new Set([...skipped, ...offered.withheld])].filter((name) => !isSet(name, ownOptions, ownEnv));
  return { options, variables, lacking };
}

/** `name` is an option or a variable. */
function isSet(name: string, options: Options, env: Environment): boolean {
  const names = PASSWORD_OPTIONS.includes(name) ? PASSWORD_OPTIONS : [name];
  return name in env || names.some((each) => !isBlank(options[each]) || !isBlank(env[envName(each)]));
}

/** Throws `invalid` if the new master would lack a security setting. */
export function requireSecuritySettings({ lacking }: Inheritance, configPath: string): void {
  const missing = SECURITY_OPTIONS.map(kebab).filter((name) => lacking.includes(name));
  if (missing.length === 0) return;
  throw new MesarchError("invalid", `this host lacks security settings of the other master, which cannot be copied: ${missing.join(", ")}`, {
    remedy: `Nothing was changed. Set them in ${configPath} as on the other masters, copy the files that they name, and repeat the command.`,
  });
}

function fileValue(option: Option<unknown>, text: string): unknown {
  const read = option.read(text);
  return "value" in read && option.kind !== "duration" ? read.value : text;
}

function problemsOf(values: Options): Set<string> {
  try {
    compile(masterOptions, { file: { path: "master.yaml", values } }, checkMaster);
    return new Set();
  } catch (error) {
    if (error instanceof ConfigError) return new Set(error.problems);
    throw error;
  }
}

/** A master of a release up to 0.6.0 offers nothing. `running` are the daemons that this host has from its time without a master. */
export async function inheritanceSteps(host: Host, offered: SharedSettings | undefined, running: readonly string[]): Promise<Step[]> {
  if (offered === undefined) return [];
  const [configPath, envPath] = [host.paths.config("master"), host.paths.environment];
  const ownOptions = existsSync(configPath) ? Object.fromEntries(settingsOf(await readConfigFile(configPath))) : {};
  const envText = (await readText(envPath)) ?? "";
  const inheritance = decideInheritance(offered, ownOptions, parseEnv(envText));
  requireSecuritySettings(inheritance, configPath);
  const { options, variables, lacking } = inheritance;
  const names = Object.keys({ ...options, ...variables });
  if (lacking.length > 0) {
    host.note(`warning: these settings of the other master cannot be copied safely: ${printable(lacking.join(", "))}`);
    host.note(`  Set them in ${configPath} and ${envPath}, and run mesarch host restart. See docs/cluster/hosts.md#settings-of-a-new-master.`);
  }
  const run = async (): Promise<void> => {
    await host.configure("master", { managed: {}, defaults: options });
    const lines = Object.entries(variables).map(([name, value]) => `${name}=${value}\n`);
    if (lines.length === 0) return;
    await host.files.write(envPath, `${envText}\n# Copied from another master by mesarch join.\n${lines.join("")}`.trimStart(), { mode: 0o600 });
    if (running.length > 0) host.note(`  To export the telemetry of all daemons, afterwards run mesarch host restart ${running.join(" ")}`);
  };
  return names.length === 0 ? [] : [{ title: `Copy the other master's settings: ${names.join(", ")}`, run }];
}
