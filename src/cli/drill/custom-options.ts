/** The flags of a drill of the kind `custom`. */
import { type Command, Option } from "commander";
import type { DrillKind } from "../../core/model/drill-report.ts";
import type { OperatorClient } from "../../sdk/operator/operator.ts";
import { duration, kebab, list, text, type Values } from "../config/declare.ts";
import { UsageError } from "../config/usage-error.ts";
import { findAgent } from "../find.ts";
import type { Io } from "../io.ts";
import { faultByCommands, faultByHand } from "./custom-fault.ts";
import type { CustomFault } from "./custom-round.ts";

const group = "Your own fault (--kind custom)";
const MAX_NAME_LENGTH = 100;

export const customOptions = {
  hold: duration({ doc: "Time between --fault and --repair", default: "30s", group }),
  hosts: list({ doc: "Hosts whose tasks the fault ends, by name or agent id; default: those that reboot", placeholder: "hosts", group }),
  name: text({
    doc: "Name of the fault in the report, which never contains the commands",
    check: (name) => (name.length > MAX_NAME_LENGTH ? `may have at most ${MAX_NAME_LENGTH} characters` : undefined),
    group,
  }),
};

type CommandFlags = { readonly fault?: string; readonly repair?: string };

/** These are plain flags, so that they reach the shell unchanged, and no variable or file can set them. */
export function addCommandFlags(command: Command): Command {
  return command
    .addOption(
      new Option("--fault <command>", "Shell command that causes the fault; default: you cause and repair it by hand").helpGroup(`${group}:`),
    )
    .addOption(new Option("--repair <command>", "Shell command that repairs it; also runs after a failure or Ctrl-C").helpGroup(`${group}:`));
}

export function checkCustomFlags(command: Command, kind: DrillKind): void {
  const flags = command.opts<Record<string, string | undefined>>();
  for (const key of ["fault", "repair", ...Object.keys(customOptions)]) {
    if (flags[key] === undefined) continue;
    if (kind !== "custom") throw new UsageError(`--${kebab(key)} can only be used with --kind custom`);
    if (String(flags[key]).trim() === "") throw new UsageError(`--${kebab(key)} is empty (was a variable not set?)`);
    if ((key === "repair" || key === "hold") && flags["fault"] === undefined) throw new UsageError(`--${key} requires --fault`);
  }
}

export async function customFaultOf(
  command: Command,
  config: Values<typeof customOptions>,
  timeoutMs: number,
  operator: OperatorClient,
  io: Io,
): Promise<CustomFault> {
  const { fault, repair } = command.opts<CommandFlags>();
  const { name, hosts = [], hold: holdMs } = config;
  const agents = hosts.length === 0 ? [] : await operator.agents();
  return {
    name,
    agentIds: hosts.map((host) => findAgent(agents, host).id),
    causeAndRepair: fault === undefined ? faultByHand(io) : faultByCommands({ fault, repair, holdMs, timeoutMs }, io),
  };
}
