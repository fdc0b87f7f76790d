/** A command line as people type and paste it, in the one form that the parser knows. */
import type { Command, Option } from "commander";
import { cleanText } from "../util/base/clean-text.ts";
import { switchOf } from "./config/declare.ts";
import { suggestion } from "../util/base/suggest.ts";
import { UsageError } from "./config/usage-error.ts";
import { nameOf } from "./options.ts";

/** Every command has this option, though not among its own. */
const HELP: readonly string[] = ["--help", "-h"];

/**
 * Options get their plain dashes, and switches lose their values. What a task is given (`mesarch run`) stays as it is.
 * Throws `UsageError` for an argument that is empty, an option whose value is missing, and a command that there is not.
 */
export function readWords(program: Command, args: readonly string[]): string[] {
  const words: string[] = [];
  let command = program;
  let given = 0;
  /** An option that there is not: the word behind it may be its value. */
  let strange: string | undefined;
  for (let i = 0; i < args.length; i++) {
    const word = plainDashes(args[i]!);
    if (word === "--") return [...words, ...args.slice(i)];
    if (word.startsWith("-") && word !== "-") {
      const [next] = args.slice(i + 1);
      const apart = next !== undefined && isSwitched(command, word, next);
      const { option, written } = optionOf(command, apart ? `${word}=${next}` : word);
      if (apart) i += 1;
      words.push(...written);
      if (option === undefined && !HELP.includes(word)) strange ??= word;
      if (option?.required !== true || written.length > 1) continue;
      if (next !== undefined) words.push(valueOf(command, word, next));
      i += 1;
      continue;
    }
    const next = command.commands.find((each) => each.name() === word || each.aliases().includes(word));
    if (next !== undefined) {
      [command, given, strange] = [next, 0, undefined];
      words.push(word);
      continue;
    }
    const argument = command.registeredArguments[given++];
    if (argument?.variadic === true) return [...words, ...args.slice(i)];
    if (argument === undefined && command.commands.length > 0 && command !== program) {
      throw strange === undefined ? none(command, "command", word) : none(command, "option", strange);
    }
    words.push(argument === undefined ? word : named(command, argument.name(), word));
  }
  return words;
}

/** A long dash, as web pages and word processors make it of "--" and "-". */
export function plainDashes(word: string): string {
  const [, dashes, name] = /^([-\u2010-\u2015\u2212]{1,2})([A-Za-z][^]*)$/.exec(word) ?? [];
  if (dashes === undefined || name === undefined || /^-+$/.test(dashes)) return word;
  return dashes.length === 1 && /^[A-Za-z](=|$)/.test(name) ? `-${name}` : `--${name}`;
}

/** `-o=json` is `-o json`, and `--allow-drills=no` is `--no-allow-drills`. */
function optionOf(command: Command, word: string): { readonly option: Option | undefined; readonly written: readonly string[] } {
  const [, name = word, value] = /^([^=]+)=([^]*)$/.exec(word) ?? [];
  const option = command.options.find((each) => isCalled(each, name));
  if (option === undefined || value === undefined) return { option, written: [word] };
  if (option.required) return { option, written: [name, value] };
  const on = switchOf(cleanText(value));
  if (on === undefined || option.negate) throw new UsageError(`${name} is a switch: its value must be yes or no, or left out, not "${value}"`);
  const off = `--no-${name.replace(/^-+/, "")}`;
  return { option, written: on ? [name] : command.options.some((each) => isCalled(each, off)) ? [off] : [] };
}

function isCalled({ long, short }: Option, name: string): boolean {
  return long === name || short === name;
}

/** `--allow-drills yes`: where no argument can come, the word is the switch's. */
function isSwitched(command: Command, word: string, next: string): boolean {
  const option = command.options.find((each) => isCalled(each, word));
  const isFree = command.registeredArguments.length === 0 && !command.commands.some((each) => each.name() === next);
  return isFree && option !== undefined && !option.required && !option.negate && switchOf(cleanText(next)) !== undefined;
}

/** Of a variable that is not set nothing is left, and the next option stands in its place. */
function valueOf(command: Command, option: string, next: string): string {
  const isOption = ["--", ...HELP].includes(next) || command.options.some((each) => isCalled(each, next.split("=")[0]!));
  if (isOption) throw new UsageError(`${option} needs a value, but is followed by ${next} (was a variable not set?)`);
  return next;
}

/** As it is written: whoever looks for it knows how ids are read. */
function named(command: Command, argument: string, word: string): string {
  if (cleanText(word) !== "") return word;
  throw new UsageError(`${nameOf(command)}: <${argument}> is empty (was a variable not set?)`);
}

function none(command: Command, what: "command" | "option", word: string): UsageError {
  const known =
    what === "command"
      ? command
          .createHelp()
          .visibleCommands(command)
          .map((each) => each.name())
      : command.options.flatMap(({ long }) => long ?? []);
  const line = nameOf(command);
  return new UsageError(`${line}: unknown ${what} "${word}"${suggestion(word, known)}`, { remedy: `See: ${line} --help` });
}
