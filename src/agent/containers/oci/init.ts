/**
 * The init process of a container: the host's shell, which reaps orphans, forwards signals and exits with the program's status.
 *
 * It runs inside the container with the task's own user, capabilities and limits, so controlling it gains a task nothing. An image
 * needs no shell: the few programs that init uses are mounted read-only, with their libraries and their dynamic loader.
 *
 * Init is a shell rather than tini, because hosts need not have tini. Tini also exits with its child, which would end the grace period of a
 * server behind a shell. Nor can init stay outside the container: a host process in the task's PID namespace would let a task with
 * `SYS_PTRACE` escape.
 */
import { basename, join } from "node:path";
import { runProgram, TOOL_TIMEOUT_MS } from "../../../util/programs/run-program.ts";
import { isExportable, quote } from "../monitor/launch-script.ts";
import type { Configuration, Mount } from "./configuration.ts";

/** The name under which init writes error messages. */
export const INIT_NAME = "mesarch-init";
/** After `HOLD`, init outlives a program that a signal ended until it gets `RELEASE`, so that the program's children can finish. */
export const [HOLD, RELEASE] = ["ALRM", "VTALRM"];

const DIRECTORY = `/.${INIT_NAME}`;
/** The variable that holds init's script, which keeps the process list readable. */
const SCRIPT = "MESARCH_INIT";
/** Matches the name of a variable that carries another assignment past init. */
const CARRIER = /^MESARCH_INIT_\d+=/;
/** Variables that would change how init works, or that its shell would overwrite. */
const INTERFERING = /^(?:(?:LD|LC|GLIBC|MESARCH_INIT)(?:_|$)|(?:IFS|ENV|LANG|PWD|OLDPWD|PS[124]|POSIXLY_CORRECT)$)/;

const TOOLS = ["sh", "env", "setsid", "sleep"] as const;
type Tool = (typeof TOOLS)[number];

interface HostProgram {
  readonly path: string;
  /** Undefined for a static program. */
  readonly loader: string | undefined;
  readonly libraries: readonly string[];
}

export interface InitTools {
  readonly programs: Readonly<Record<Tool, HostProgram>>;
  /** `env` has `--default-signal`. */
  readonly resetsSignals: boolean;
  /** `env` has `-S`. */
  readonly expandsVariables: boolean;
}

/** Rejects if a program is missing, or if `ldd` cannot list its libraries. */
export async function findInitTools(): Promise<InitTools> {
  const works = (line: string): Promise<boolean> =>
    shell(line).then(
      () => true,
      () => false,
    );
  const [resetsSignals, expandsVariables, ...found] = await Promise.all([
    works("env --default-signal true"),
    works("name=true env -S '${name}'"),
    ...TOOLS.map(async (tool) => [tool, await findProgram(tool)] as const),
  ]);
  const programs = Object.fromEntries(found) as InitTools["programs"];
  // A multi-call program may refuse to be started through its loader.
  const { loader, path } = programs.sleep;
  if (loader !== undefined) await shell(`${quote(loader)} ${quote(path)} 0`);
  return { programs, resetsSignals, expandsVariables };
}

async function findProgram(tool: Tool): Promise<HostProgram> {
  const path = tool === "sh" ? "/bin/sh" : (await shell(`command -v ${tool}`)).trim();
  const listing = await shell(`ldd ${quote(path)} 2>&1 || [ $? = 1 ]`);
  const lines = listing.split("\n").map((line) => line.trim().split(" "));
  return {
    path,
    loader: lines.find(([first = ""]) => first.startsWith("/") && !first.endsWith(":"))?.[0],
    libraries: lines.flatMap(([name = "", arrow, file = ""]) => (arrow === "=>" && !name.startsWith("/") && file.startsWith("/") ? [file] : [])),
  };
}

async function shell(line: string): Promise<string> {
  return (await runProgram("/bin/sh", ["-c", line], { timeoutMs: TOOL_TIMEOUT_MS, cwd: "/" })).stdout;
}

/** Makes the configured program a child of init. Returns false, and changes nothing, if this host's `env` cannot pass its variables on. */
export function addInit({ process, mounts }: Configuration, tools: InitTools, hasImage: boolean): boolean {
  const nameOf = (assignment: string): string => assignment.slice(0, assignment.indexOf("="));
  const isCarried = (assignment: string): boolean => !isExportable(nameOf(assignment)) || INTERFERING.test(nameOf(assignment));
  const carried = process.env.filter(isCarried);
  const needsEnv = carried.some((assignment) => !isExportable(nameOf(assignment)));
  // `env` would take a program name with "=" for another variable.
  if (needsEnv && (!tools.expandsVariables || process.args[0]!.includes("="))) return false;

  const command = (tool: Tool): string[] => commandOf(tool, tools.programs[tool], hasImage);
  const carriers = carried.map((_, index) => `${SCRIPT}_${index}`);
  const launch = [
    // A terminal stays with the session of init.
    ...(process.terminal ? [] : command("setsid")),
    // Shells start background jobs with SIGINT and SIGQUIT ignored.
    ...(tools.resetsSignals ? [...command("env"), "--default-signal=INT,QUIT"] : []),
    ...(needsEnv ? [...command("env"), ...unpackWithEnv(carriers)] : [...command("sh"), "-c", unpackWithShell(carriers), INIT_NAME]),
  ];
  process.args = [...command("sh"), "-c", `eval "$${SCRIPT}"`, INIT_NAME, ...process.args];
  process.env = [
    ...process.env.filter((assignment) => !isCarried(assignment)),
    ...carried.map((assignment, index) => `${carriers[index]}=${assignment}`),
    `${SCRIPT}=${initScript(launch, command("sleep"), process.terminal)}`,
  ];
  // They come first, so that no link in the image can lead into the sandbox or a volume.
  if (hasImage) mounts.unshift(...mountsOf(tools));
  return true;
}

/** Returns the environment that the program of a container has, given that of its first process. */
export function programEnvironment(environment: readonly string[]): string[] {
  return environment.filter((assignment) => !assignment.startsWith(`${SCRIPT}=`)).map((assignment) => assignment.replace(CARRIER, ""));
}

function unpackWithShell(carriers: readonly string[]): string {
  if (carriers.length === 0) return 'exec "$@"';
  const count = carriers.length;
  return `set -- ${carriers.map((name) => `"$${name}"`).join(" ")} "$@"; unset ${carriers.join(" ")}
    { export ${carriers.map((_, index) => `"\${${index + 1}}"`).join(" ")}; } 2> /dev/null; shift ${count}; exec "$@"`;
}

function unpackWithEnv(carriers: readonly string[]): string[] {
  return [...carriers.map((name) => `-u${name}`), "-S", `-- ${carriers.map((name) => `\${${name}}`).join(" ")}`];
}

/**
 * A shell reaps every child while it waits for one. Dash reports a fatal signal on the task's stderr when it waits for a named job,
 * and bash forgets the status when it does not. Bash also returns a status only once, and 127 after that. It
 * returns -1 if the program ended just as a trapped signal arrived, as happens when the container is stopped.
 */
function initScript(launch: readonly string[], sleep: readonly string[], hasTerminal: boolean): string {
  // A terminal sends the others to the program itself.
  const forwarded = hasTerminal ? "TERM USR1 USR2" : "TERM USR1 USR2 HUP INT QUIT WINCH";
  return `unset ${SCRIPT} ${SCRIPT}_HELD
trap ${SCRIPT}_HELD=1 ${HOLD}
trap ${SCRIPT}_HELD= ${RELEASE}
trap : HUP INT QUIT
exec 3<&0
${launch.map(quote).join(" ")} "$@" <&3 3<&- &
program=$!
exec 3<&-
for signal in ${forwarded}; do trap "kill -s $signal $program 2> /dev/null" $signal; done
status=127
while kill -s 0 $program 2> /dev/null || [ -d /proc/$program ]; do wait \${BASH_VERSION:+$program}; status=$?; done
wait $program 2> /dev/null
last=$?
[ -n "$BASH_VERSION" ] && [ $last = 127 ] || status=$last
[ $status -ge 0 ] || status=143
while [ $status -gt 128 ] && [ -n "$${SCRIPT}_HELD" ]; do ${sleep.map(quote).join(" ")} 1 & wait; done
exit $status`;
}

function commandOf(tool: Tool, { path, loader }: HostProgram, hasImage: boolean): string[] {
  if (!hasImage) return [path];
  return [...(loader === undefined ? [] : [join(DIRECTORY, basename(loader)), "--library-path", DIRECTORY]), join(DIRECTORY, tool)];
}

function mountsOf({ programs }: InitTools): Mount[] {
  const sources = new Map<string, string>();
  for (const [tool, { path, loader, libraries }] of Object.entries(programs)) {
    sources.set(tool, path);
    for (const file of [...libraries, ...(loader === undefined ? [] : [loader])]) sources.set(basename(file), file);
  }
  return [...sources].map(([name, source]) => ({
    destination: join(DIRECTORY, name),
    type: "bind",
    source,
    options: ["bind", "ro", "nosuid", "nodev", "rprivate"],
  }));
}
