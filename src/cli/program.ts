/** The `mesarch` command: picks one command, loads it, runs it, and turns what it throws into a message and an exit code. */
import { Command, CommanderError } from "commander";
import { HIDDEN, redactText } from "../util/base/redaction.ts";
import { errorChain } from "../util/base/errors.ts";
import { clientOptions, connectionOptions } from "./config/client-options.ts";
import { isBlank } from "./config/declare.ts";
import { suggestion } from "../util/base/suggest.ts";
import { commands, type CommandEntry } from "./commands.ts";
import { Exit, EXIT_USAGE, exitCodeOf, exitCodes, explain } from "./exit-codes.ts";
import { type Io, withPrintableText } from "./io.ts";
import { addOptions } from "./options.ts";
import { version } from "./version.ts";
import { plainDashes, readWords } from "./words.ts";

/** Runs one command line (without the program's name) and resolves with the exit code. Never rejects. */
export async function runCli(args: readonly string[], given: Io): Promise<number> {
  const io = withPrintableText(given);
  try {
    const program = await defineProgram(args, io);
    const wanted = firstWord(args.map(plainDashes));
    if (wanted !== undefined && wanted !== "help" && !commands.some(({ name }) => name === wanted)) {
      const hint = suggestion(wanted, commands.map(({ name }) => name));
      io.stderr.write(`error: unknown command "${wanted}"${hint}\nSee: mesarch --help\n`);
      return EXIT_USAGE;
    }
    if (args.length === 0) {
      program.outputHelp();
      return EXIT_USAGE;
    }
    await program.parseAsync(readWords(program, args), { from: "user" });
    return 0;
  } catch (error) {
    if (error instanceof Exit) return error.code;
    // commander has said what is wrong already.
    if (error instanceof CommanderError) return error.exitCode === 0 ? 0 : EXIT_USAGE;
    io.stderr.write(`${explain(error, errorChain(error))}\n`);
    if (!isBlank(io.env["MESARCH_DEBUG"]) && error instanceof Error) io.stderr.write(`${redactText(error.stack ?? "")}\n`);
    return exitCodeOf(error);
  }
}

/** Lists all commands, but loads and defines only the one that `args` name. */
export async function defineProgram(args: readonly string[], io: Io): Promise<Command> {
  const program = newProgram(io);
  const wanted = firstWord(args.map(plainDashes));
  for (const entry of commands) {
    const command = addCommand(program, entry);
    if (entry.name === wanted) (await entry.load()).define(command, io);
  }
  addHelp(program, io);
  inherit(program);
  return program;
}

function newProgram(io: Io): Command {
  const program = new Command("mesarch");
  program
    .description("A highly available cluster manager for services, scheduled jobs and frameworks written for Apache Mesos.")
    .version(version(), "-V, --version", "print the version and the commit")
    .enablePositionalOptions()
    .helpCommand(false)
    .configureOutput({
      writeOut: (text) => void io.stdout.write(text),
      writeErr: (text) => void io.stderr.write(text),
      outputError: (text, write) => write(withoutArguments(text)),
      getOutHelpWidth: () => 110,
      getErrHelpWidth: () => 110,
    });
  addOptions(program, connectionOptions);
  // Before the command they are heeded by those that have them.
  for (const option of addOptions(new Command(), { output: clientOptions.output, color: clientOptions.color }).options) {
    program.addOption(option.hideHelp());
  }
  program.addHelpText(
    "after",
    `
Quick start:
  mesarch dev                                   start a cluster on this machine
  mesarch service apply app.yaml                deploy the services of a file
  mesarch run --name hello -- sh -c 'date; sleep 60'
  mesarch status

More: mesarch help <command>, mesarch help exit-codes, mesarch help environment`,
  );
  return program;
}

/** The parser quotes a misspelled option with its value, and all arguments if there are too many. */
function withoutArguments(message: string): string {
  return redactText(message)
    .replace(/('--[\w-]+=).*'/s, `$1${HIDDEN}'`)
    .replace(/( but got \d+): .*/s, "$1.\n");
}

function addCommand(program: Command, { name, summary, group }: CommandEntry): Command {
  return program.command(name).description(summary).helpGroup(group);
}

/** Settings that commander does not hand down to commands made before they were set. */
function inherit(command: Command): void {
  if (command.parent !== null) command.copyInheritedSettings(command.parent);
  command.exitOverride().helpCommand(false);
  for (const child of command.commands) inherit(child);
}

function addHelp(program: Command, io: Io): void {
  program
    .command("help [topic...]")
    .description("show the help for a command, or for exit-codes or environment")
    .helpGroup("Help:")
    .allowUnknownOption()
    .action(async ([first, ...rest]: string[]) => {
      if (first === "exit-codes") {
        const lines = exitCodes.map(([code, meaning]) => `${code.padStart(5)}  ${meaning}\n`);
        io.stdout.write(`Exit codes of mesarch:\n${lines.join("")}`);
      } else if (first === "environment") {
        io.stdout.write(ENVIRONMENT);
      } else {
        // Only names of commands: what follows them would be run.
        const names = first === undefined ? [] : [first, ...(await subcommands(first, rest, io))];
        const code = await runCli([...names, "--help"], io);
        if (code !== 0) throw new Exit(code);
      }
    });
}

/** Returns the leading arguments that name subcommands, at any depth. */
async function subcommands(name: string, args: readonly string[], io: Io): Promise<string[]> {
  let command = new Command(name).enablePositionalOptions();
  const entry = commands.find((each) => each.name === name);
  if (entry !== undefined) (await entry.load()).define(command, io);
  const names: string[] = [];
  for (const arg of args) {
    const next = command.commands.find((each) => each.name() === arg || each.aliases().includes(arg));
    if (next === undefined) break;
    names.push(next.name());
    command = next;
  }
  return names;
}

const ENVIRONMENT = `An option whose help names a variable can also be set in the environment: the variable is MESARCH_ and the option's name in
capitals, with "_" for "-". For example, MESARCH_LEASE_TTL sets --lease-ttl of mesarch master. A flag takes precedence over
the environment, the environment over a configuration file (--config or MESARCH_CONFIG), and a file over the default.
A misspelled variable is an error that names the option you probably meant. Other variables that begin with MESARCH_ are
ignored, as are those that Kubernetes sets for services.

  MESARCH_MASTERS   addresses of masters, as host:port,host:port
  MESARCH_CONTEXT   name of a context, in place of MESARCH_MASTERS; see mesarch help context
  MESARCH_CONFIG    configuration file of mesarch master and mesarch agent
  MESARCH_ETCD      etcd program that mesarch dev starts; default: the first one on PATH
  MESARCH_DEBUG     if set, errors are printed with a stack trace
  NO_COLOR          if set, the output has no colours
  OTEL_…            masters and agents export metrics, traces and logs according to the standard OpenTelemetry variables
`;

/** The command's name: the first word that is neither a flag nor a flag's value. */
function firstWord(args: readonly string[]): string | undefined {
  for (let i = 0; i < args.length; i++) {
    const arg = args[i]!;
    if (!arg.startsWith("-")) return arg;
    const takesValue = arg === "-o" || Object.keys(clientOptions).some((key) => arg === `--${key}`);
    if (takesValue) i++;
  }
  return undefined;
}
