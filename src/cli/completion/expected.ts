/** Decides what may come next on a command line, from the definitions of the commands. */
import type { CommandNode, OptionNode } from "./command-tree.ts";

export interface Candidate {
  readonly value: string;
  readonly description?: string | undefined;
}

/** The kinds of names that are looked up. */
export type NameKind = "task" | "agent" | "host" | "framework" | "role" | "store" | "service" | "job" | "channel" | "context";

export interface Expected {
  readonly what: readonly Candidate[] | NameKind | "files";
  /** The start of the last word that is not part of the value, such as `--agent=`. */
  readonly lead: string;
  /** The options that have a value on the line, by attribute name. */
  readonly given: ReadonlyMap<string, string>;
}

type Completion = Expected["what"];

/** Each pattern is matched against "COMMAND ARGUMENT" or "COMMAND --OPTION". The first match applies. */
const KINDS: readonly (readonly [RegExp, Completion])[] = [
  [/^(task .*|trace task|wait task) id$/, "task"],
  [/^(agent .*|wait agent) id$| (--)?agent$/, "agent"],
  [/^(framework .*|wait framework) id$| --framework$/, "framework"],
  [/ signal$/, ["HUP", "INT", "QUIT", "KILL", "USR1", "USR2", "TERM", "CONT", "STOP", "WINCH"].map((value) => ({ value }))],
  [/ hosts$|^data restore copy --host$/, "host"],
  [/ (--)?role$/, "role"],
  [/^store delete /, "store"],
  [/^service (?!restore)\w+ id$|^data (?!purge).* id$/, "service"],
  [/^cron (?!add )\w+ name$/, "job"],
  [/^notify \w+ name$/, "channel"],
  [/^context \w+ name$| --context$/, "context"],
  [/ (file|files|destination|directory)$/, "files"],
];

/** `words` follow the program's name, and the last one is being completed. The command that they name must be defined. */
export function expectedAfter(program: CommandNode, words: readonly string[]): Expected {
  const given = new Map<string, string>();
  const result = (what: Completion, lead: string = ""): Expected => ({ what, lead, given });
  let command = program;
  let position = 0;
  let pending: OptionNode | undefined;
  let takesOptions = true;
  for (const word of words.slice(0, -1)) {
    const child = position === 0 ? command.commands.find((each) => each.name === word || each.aliases.includes(word)) : undefined;
    if (pending !== undefined) {
      given.set(pending.attribute, word);
      pending = undefined;
    } else if (takesOptions && word === "--") {
      takesOptions = false;
    } else if (takesOptions && /^-./.test(word)) {
      const { option, value } = optionIn(command, word);
      if (option?.requiresValue === true && value === undefined) pending = option;
      else if (option !== undefined && value !== undefined) given.set(option.attribute, value);
    } else if (child !== undefined) {
      command = child;
    } else {
      position += 1;
      // The rest of the line belongs to the user's own command.
      if (command.arguments.at(-1)?.name === "command" && position >= command.arguments.length) return result("files");
    }
  }
  const last = words.at(-1) ?? "";
  if (pending !== undefined) return result(valuesOf(command, pending));
  if (takesOptions && last.startsWith("-")) {
    const { option, value } = optionIn(command, last);
    if (value === undefined) return result(optionsOf(command));
    return option === undefined ? result([]) : result(valuesOf(command, option), last.slice(0, last.length - value.length));
  }
  if (command.name === "help") return result(position === 0 ? [...commandsOf(program), { value: "exit-codes" }, { value: "environment" }] : []);
  if (position === 0 && command.commands.length > 0 && (command.arguments.length === 0 || kindOf(command, argumentName(command, 0)) === undefined)) {
    return result([...commandsOf(command), ...choicesOf(command.arguments[0]?.choices)]);
  }
  const name = argumentName(command, position);
  return result(kindOf(command, name) ?? choicesOf(command.arguments[position]?.choices));
}

function argumentName({ arguments: all }: CommandNode, position: number): string {
  return (all[position] ?? all.find(({ isVariadic }) => isVariadic))?.name ?? "";
}

function optionIn(command: CommandNode, word: string): { readonly option: OptionNode | undefined; readonly value: string | undefined } {
  const [, name = word, value] = /^([^=]+)=(.*)$/s.exec(word) ?? [];
  return { option: command.options.find(({ long, short }) => long === name || short === name), value };
}

function kindOf(command: CommandNode, name: string): Completion | undefined {
  const subject = `${command.path} ${name}`.replace(/^mesarch (?=\S+ )/, "");
  return KINDS.find(([pattern]) => pattern.test(subject))?.[1];
}

function valuesOf(command: CommandNode, { long = "", placeholder }: OptionNode): Completion {
  if (/^(path|file|dir|directory)$/.test(placeholder)) return "files";
  const isChoice = /^[a-z-]+(\|[a-z-]+)+$/.test(placeholder) && long !== "--tail";
  return kindOf(command, long) ?? choicesOf(isChoice ? placeholder.split("|") : []);
}

function choicesOf(values: readonly string[] = []): Candidate[] {
  return values.map((value) => ({ value }));
}

function commandsOf(command: CommandNode): Candidate[] {
  return command.commands.flatMap(({ name, description, isHidden }) => (isHidden ? [] : [{ value: name, description }]));
}

function optionsOf(command: CommandNode): Candidate[] {
  return command.options.flatMap(({ long, description, isHidden }) => (long === undefined || isHidden ? [] : [{ value: long, description }]));
}
