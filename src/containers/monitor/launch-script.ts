import { getPriority, totalmem } from "node:os";
import { MesarchError } from "../../base/errors.ts";
import type { RunCommand, RunLimits, RunSpec, WindowSize } from "../../ports/containers.ts";
import type { Account } from "../host/account.ts";
import type { HostTools } from "../host/host-tools.ts";
import { terminalHolder } from "../io/terminal.ts";

export const DEFAULT_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/** Descriptor at which a run finds its input, if it has any. */
export const INPUT = 4;

/** Names that some shell keeps to itself, and those that no shell can hold. */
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
 * What each task starts with, whatever the agent has. With this, the launcher and the monitor nothing is left to chance: what a
 * task has of the agent is its groups (unless the user changes), hard limits, processors and place in the file system.
 */
const ownState = (limits: RunLimits | undefined): readonly string[] => [
  "umask 022",
  // The agent has raised its own to the hard limit, which is too many for who closes all or uses select(2).
  "ulimit -S -n 1024",
  `echo ${oomScoreOf(limits)} > /proc/self/oom_score_adj`,
];

/** As Mesos has it: where the whole host has no memory left, those end first who may use more than they asked for. A container has it from its runtime. */
function oomScoreOf({ memoryBytes = Infinity, keptMemoryBytes = memoryBytes }: RunLimits = {}): number {
  return keptMemoryBytes < memoryBytes ? Math.max(0, 1000 - Math.floor((1000 * keptMemoryBytes) / totalmem())) : 0;
}

/**
 * The shell script that turns its shell into the command: exports, then `exec`. It is read from standard input, after
 * the change of user, so that neither the environment's secrets nor its LD_PRELOAD reach anyone but the task.
 *
 * Variables that a shell cannot export (`a.b`, `UID`) go through `env`: see `throughEnv`.
 * Throws `invalid` for a NUL byte or a name that is empty or holds "=": no process can be given those.
 */
export function launchScript(spec: Pick<RunSpec, "command" | "environment" | "terminal" | "attended" | "limits">, tools: HostTools): string {
  const { command, environment, terminal } = spec;
  const variables = Object.entries(withDefaults({ environment, terminal }));
  for (const [name] of variables) {
    if (name === "" || name.includes("=")) throw new MesarchError("invalid", `environment: bad name ${JSON.stringify(name)}`);
  }
  const exported = variables.filter(([name]) => !NOT_EXPORTABLE.test(name));
  const others = variables.filter(([name]) => NOT_EXPORTABLE.test(name));
  const name = ownNameOf(command);
  const byEnv = name !== undefined && tools.envNames;
  // Bash has variables of its own, and would change those of the task.
  const byBash = name !== undefined && !byEnv && tools.bashNames && others.length === 0 && !("IFS" in environment);
  const { carriers, operands } = throughEnv(others, exported, tools);
  const words = [
    ...(others.length > 0 || byEnv ? ["/usr/bin/env", ...(byEnv ? [`--argv0=${name}`] : []), ...operands] : []),
    ...(byBash ? ["/bin/bash", "-p", "-c", 'exec -a "$0" "$@"', name] : []),
    ...commandWords(command),
  ];
  const exports = [...exported, ...carriers].map((variable) => `export ${quote(assignment(variable))}`);
  const input = terminal !== undefined || spec.attended === true ? `<&${INPUT} ${INPUT}<&-` : "< /dev/null";
  const run = terminal === undefined ? execLine(words) : inTerminal(execLine(words), terminal, environment["SHELL"]);
  const script = ["{", ...ownState(spec.limits), "} 2> /dev/null", ...exports, `${run} ${input}`];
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

/** `line` with a terminal as its streams. Whoever holds it runs the shell that the environment names, which is the task's to choose. */
function inTerminal(line: string, size: WindowSize, shell: string | undefined): string {
  const ownShell = shell === undefined ? "unset SHELL" : `SHELL=${quote(shell)}`;
  return `export SHELL=/bin/sh\n${execLine(terminalHolder(`${ownShell}; ${line}`, size))}`;
}

function execLine(words: readonly string[]): string {
  return `exec ${words.map(quote).join(" ")}`;
}

/** With the variables that every run has unless it is given others. */
export function withDefaults({ environment, terminal }: Pick<RunSpec, "environment" | "terminal">): RunSpec["environment"] {
  return { PATH: DEFAULT_PATH, ...(terminal && { TERM: "xterm" }), ...environment };
}

/** A shell that joins the control groups that $0 names, and becomes its arguments. */
const JOIN = 'for group in $0; do echo 0 > "$group/cgroup.procs" || exit; done; exec "$@"';

/** What goes before a program and its arguments so that it is in these control groups. */
export function joining(groups: readonly string[]): string[] {
  return ["/bin/sh", "-c", JOIN, groups.join(" ")];
}

/** Program and arguments that make a shell reading a launch script: as that user, nothing inherited, in a session of its own unless it has one. */
export function launcher(account: Account | undefined, tools: HostTools, hasSession = false, noNewPrivileges = false): string[] {
  const options = [
    ...(account === undefined ? [] : [`--reuid=${account.name}`, `--regid=${account.gid}`, "--init-groups"]),
    ...(noNewPrivileges && tools.noNewPrivileges ? ["--no-new-privs"] : []),
  ];
  const changeUser = options.length === 0 ? [] : ["setpriv", ...options];
  // Shells start background jobs with INT and QUIT ignored and cannot undo it.
  const defaultSignals = tools.defaultSignals ? ["--default-signal"] : [];
  return [...(tools.ownNiceness ? ownNiceness() : []), ...(hasSession ? [] : ["setsid"]), ...changeUser, "env", "-i", ...defaultSignals, "/bin/sh"];
}

/** Back to 0, which only root may do from above it. */
function ownNiceness(): string[] {
  const priority = getPriority();
  return priority < 0 || (priority > 0 && process.getuid?.() === 0) ? ["nice", "-n", String(-priority)] : [];
}

/** What the program is called by, if not by its path. */
function ownNameOf(command: RunCommand): string | undefined {
  const name = command.shell ? undefined : command.arguments[0];
  return command.shell || name === command.value ? undefined : name;
}

function commandWords(command: RunCommand): string[] {
  if (command.shell) return ["/bin/sh", "-c", command.value];
  return [command.value, ...command.arguments.slice(1)];
}

function assignment([name, value]: [string, string]): string {
  return `${name}=${value}`;
}

/** A word for a shell script. Throws `invalid` for a NUL byte. */
export function quote(word: string): string {
  if (word.includes("\0")) throw new MesarchError("invalid", "a command and its environment cannot contain NUL bytes");
  return `'${word.replaceAll("'", "'\\''")}'`;
}
