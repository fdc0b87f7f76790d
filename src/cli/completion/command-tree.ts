/** Describes the commands as plain data, for completion. Loading the code of a command takes several times as long as the rest. */
import type { Command } from "commander";
import { commands } from "../commands.ts";
import type { Io } from "../io.ts";
import { nameOf } from "../options.ts";
import { defineProgram } from "../program.ts";

/** The JSON of `describeCommands`, defined by scripts/build/bundle.js. It is absent when the sources run directly. */
declare const BUILT_COMMAND_TREE: string | undefined;

export const MAX_DESCRIPTION_LENGTH = 80;

export interface CommandNode {
  readonly name: string;
  /** Its name after those of its parents, such as `mesarch task list`. */
  readonly path: string;
  readonly aliases: readonly string[];
  readonly description: string;
  readonly isHidden: boolean;
  readonly commands: readonly CommandNode[];
  readonly arguments: readonly ArgumentNode[];
  readonly options: readonly OptionNode[];
}

export interface ArgumentNode {
  readonly name: string;
  readonly isVariadic: boolean;
  readonly choices: readonly string[] | undefined;
}

export interface OptionNode {
  readonly long: string | undefined;
  readonly short: string | undefined;
  /** The key of its value, such as `dataDir`. */
  readonly attribute: string;
  /** The name of the value that it requires, or empty. */
  readonly placeholder: string;
  readonly requiresValue: boolean;
  readonly description: string;
  readonly isHidden: boolean;
}

/** The tree has at least the command that `words` name. */
export async function commandTree(words: readonly string[], io: Io): Promise<CommandNode> {
  if (typeof BUILT_COMMAND_TREE === "string") return JSON.parse(BUILT_COMMAND_TREE) as CommandNode;
  return nodeOf(await defineProgram(words, io));
}

/** Loads every command. */
export async function describeCommands(io: Io): Promise<CommandNode> {
  const root = nodeOf(await defineProgram([], io));
  const defined = new Map<string, CommandNode>();
  for (const [index, { name }] of commands.entries()) defined.set(name, nodeOf((await defineProgram([name], io)).commands[index]!));
  return { ...root, commands: root.commands.map((listed) => defined.get(listed.name) ?? listed) };
}

function nodeOf(command: Command): CommandNode {
  const help = command.createHelp();
  const visibleOptions = help.visibleOptions(command);
  return {
    name: command.name(),
    path: nameOf(command),
    aliases: command.aliases(),
    description: command.description(),
    isHidden: command.parent !== null && !help.visibleCommands(command.parent).includes(command),
    commands: command.commands.map(nodeOf),
    arguments: command.registeredArguments.map((each) => ({ name: each.name(), isVariadic: each.variadic, choices: each.argChoices })),
    // Only the visible options include --help.
    options: Array.from(new Set([...visibleOptions, ...command.options]), (option) => ({
      long: option.long,
      short: option.short,
      attribute: option.attributeName(),
      placeholder: /<([^<>]*)>/.exec(option.flags)?.[1] ?? "",
      requiresValue: option.required,
      // A default may be that of the machine which builds the tree, such as its host name.
      description: option.description.replace(/ \((?:default|env) .*/s, "").slice(0, MAX_DESCRIPTION_LENGTH),
      isHidden: !visibleOptions.includes(option),
    })),
  };
}
