import { getPriority, totalmem } from "node:os";
import { MesarchError } from "../../../util/base/errors.ts";
import { shellQuote } from "../../../util/base/shell-quote.ts";
import { SYSTEM_PATH } from "../../../util/programs/environment.ts";
import type { RunCommand, RunSpec, WindowSize } from "../../../core/interfaces/containers.ts";
import { oomScoreOf } from "../cgroups/memory-shortage.ts";
import type { Account } from "../host/account.ts";
import type { HostTools } from "../host/host-tools.ts";
import { terminalHolder } from "../io/terminal.ts";

export interface LaunchSpec extends Pick<RunSpec, "command" | "environment" | "terminal" | "attended" | "limits" | "container"> {
  /** The memory that all runs together can have. Default: that of the machine. */
  readonly hostMemoryBytes?: number | undefined;
}

/** The descriptor on which a run receives its input, if it has any. */
export const INPUT = 4;

/** Names that some shells reserve, and names that are not valid shell variables. */
const NOT_EXPORTABLE = new RegExp(
  "^(?:_|E?UID|PPID|GROUPS|SHELLOPTS|SHLVL|BASH.*|LINENO|OPTIND|S?RANDOM|SECONDS|EPOCH.*|HISTCMD|FUNCNAME|DIRSTACK" +
    "|[0-9].*|.*[^A-Za-z0-9_].*)$",
  "s",
);

/** Whether a shell passes a variable with this name on unchanged. */
export function isExportable(name: string): boolean {
  return !NOT_EXPORTABLE.test(name);
}

/**
 * Resets the process state of each task, independently of the agent's. After this, the launcher and the monitor, a task inherits only
 * the agent's groups (unless the user changes), hard limits, CPU affinity and view of the file system. For most tasks, those are
 * as of the start of the spawner.
 */
const resetState = ({ limits = {}, hostMemoryBytes = totalmem() }: LaunchSpec): readonly string[] => [
  "umask 022",
  // The agent has raised its own limit to the hard limit, which is too high for programs that close every descriptor or use select(2).
  "ulimit -S -n 1024",
  // A container inherits the score from its runtime.
  `echo ${oomScoreOf(limits, hostMemoryBytes)} > /proc/self/oom_score_adj`,
  // These take effect on a host without control groups. There the kernel may schedule each session as a group.
  ...(limits.isBatch === true ? ["renice -n 19 -p $$ > /dev/null", "echo 19 > /proc/self/autogroup"] : []),
];

/**
 * Returns the shell script that exports the environment and then execs the command. The shell reads it from standard input after the
 * change of user, so that secrets and LD_PRELOAD in the environment reach only the task.
 *
 * Variables that a shell cannot export (`a.b`, `UID`) go through `env`: see `throughEnv`.
 * Throws `invalid` for a NUL byte, or for a name that is empty or contains "=", because these cannot be passed to a process.
 */
export function launchScript(spec: LaunchSpec, tools: HostTools): string {
  const { command, environment, terminal } = spec;
  const variables = Object.entries(withDefaults({ environment, terminal }));
  for (const [name] of variables) {
    if (name === "" || name.includes("=")) throw new MesarchError("invalid", `environment: bad name ${JSON.stringify(name)}`);
  }
  const exported = variables.filter(([name]) => !NOT_EXPORTABLE.test(name));
  const others = variables.filter(([name]) => NOT_EXPORTABLE.test(name));
  const name = customArgv0(command);
  const byEnv = name !== undefined && tools.envNames;
  // Bash sets some variables itself, and would overwrite those of the task.
  const byBash = name !== undefined && !byEnv && tools.bashNames && others.length === 0 && !("IFS" in environment);
  const { carriers, operands } = throughEnv(others, exported, tools);
  const args = [
    ...(others.length > 0 || byEnv ? ["/usr/bin/env", ...(byEnv ? [`--argv0=${name}`] : []), ...operands] : []),
    ...(byBash ? ["/bin/bash", "-p", "-c", 'exec -a "$0" "$@"', name] : []),
    ...commandArguments(command),
  ];
  const exports = [...exported, ...carriers].map((variable) => `export ${quote(assignment(variable))}`);
  const input = terminal !== undefined || spec.attended === true ? `<&${INPUT} ${INPUT}<&-` : "< /dev/null";
  const run = terminal === undefined ? execLine(args) : inTerminal(execLine(args), terminal, environment["SHELL"]);
  const output = spec.container?.discardsOutput === true ? " > /dev/null 2>&1" : "";
  const script = ["{", ...resetState(spec), "} 2> /dev/null", ...exports, `${run} ${input}${output}`];
  return `${script.join("\n")}\n`;
}

type Variable = [name: string, value: string];

/**
 * Returns the arguments with which `env` sets `variables`. Every user can read arguments, so each assignment travels in an
 * exported carrier variable that `env -S` expands and then removes. An `env` without that option gets the assignments themselves.
 */
function throughEnv(variables: readonly Variable[], exported: readonly Variable[], tools: HostTools): { carriers: Variable[]; operands: string[] } {
  if (!tools.envExpands || variables.length === 0) return { carriers: [], operands: ["--", ...variables.map(assignment)] };
  const taken = new Set(exported.map(([name]) => name));
  let number = 0;
  const carriers = variables.map((variable): Variable => {
    while (taken.has(`_M${number}`)) number += 1;
    return [`_M${number++}`, assignment(variable)];
  });
  const expansions = carriers.map(([name]) => `\${${name}}`);
  return { carriers, operands: [...carriers.map(([name]) => `-u${name}`), "-S", `-- ${expansions.join(" ")}`] };
}

/** Runs `line` in a terminal. `script` runs $SHELL, which the task can set, so SHELL is overridden and then restored. */
function inTerminal(line: string, size: WindowSize, shell: string | undefined): string {
  const restoreShell = shell === undefined ? "unset SHELL" : `SHELL=${quote(shell)}`;
  return `export SHELL=/bin/sh\n${execLine(terminalHolder(`${restoreShell}; ${line}`, size))}`;
}

function execLine(args: readonly string[]): string {
  return `exec ${args.map(quote).join(" ")}`;
}

/** Without a locale, readline takes the bytes of `ü` for editing keys. */
export const TERMINAL_DEFAULTS = { TERM: "xterm", LANG: "C.UTF-8" } as const;

/** Adds the default variables, which the run's environment can override. */
export function withDefaults({ environment, terminal }: Pick<RunSpec, "environment" | "terminal">): RunSpec["environment"] {
  return { PATH: SYSTEM_PATH, ...(terminal && TERMINAL_DEFAULTS), ...environment };
}

/** A script that joins the control groups listed in $0 and then execs its arguments. */
const JOIN = 'for group in $0; do echo 0 > "$group/cgroup.procs" || exit; done; exec "$@"';

/** Returns the argv prefix that runs a program in these control groups. */
export function joinGroupsPrefix(groups: readonly string[]): string[] {
  return ["/bin/sh", "-c", JOIN, groups.join(" ")];
}

/** Returns the argv of the shell that reads a launch script. It runs as `account`, with an empty environment, and in its own session. */
export function launcher(account: Account | undefined, tools: HostTools, hasSession = false, noNewPrivileges = false): string[] {
  const options = [
    ...(account === undefined ? [] : [`--reuid=${account.name}`, `--regid=${account.gid}`, "--init-groups"]),
    ...(noNewPrivileges && tools.noNewPrivileges ? ["--no-new-privs"] : []),
  ];
  const changeUser = options.length === 0 ? [] : ["setpriv", ...options];
  // Shells start background jobs with INT and QUIT ignored and cannot undo it.
  const defaultSignals = tools.defaultSignals ? ["--default-signal"] : [];
  return [...(tools.ownNiceness ? resetNiceness() : []), ...(hasSession ? [] : ["setsid"]), ...changeUser, "env", "-i", ...defaultSignals, "/bin/sh"];
}

/** Resets the niceness to 0. Only root can lower it. */
function resetNiceness(): string[] {
  const priority = getPriority();
  return priority < 0 || (priority > 0 && process.getuid?.() === 0) ? ["nice", "-n", String(-priority)] : [];
}

/** Returns the command's argv[0] if that differs from its path. */
function customArgv0(command: RunCommand): string | undefined {
  const name = command.shell ? undefined : command.arguments[0];
  return command.shell || name === command.value ? undefined : name;
}

function commandArguments(command: RunCommand): string[] {
  if (command.shell) return ["/bin/sh", "-c", command.value];
  return [command.value, ...command.arguments.slice(1)];
}

function assignment([name, value]: [string, string]): string {
  return `${name}=${value}`;
}

/** Quotes an argument for a shell script. Throws `invalid` for a NUL byte. */
export function quote(argument: string): string {
  if (argument.includes("\0")) throw new MesarchError("invalid", "a command and its environment cannot contain NUL bytes");
  return shellQuote(argument);
}
