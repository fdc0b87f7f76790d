/** The list of every command and option in docs/reference/commands.md, from commander's definitions. */
import type { Command, Option } from "commander";
import { commands } from "../../src/cli/commands.ts";
import { connectionOptions } from "../../src/cli/config/client-options.ts";
import { processIo } from "../../src/cli/io.ts";
import { nameOf } from "../../src/cli/options.ts";
import { defineProgram } from "../../src/cli/program.ts";

type Table = (header: readonly string[], rows: readonly (readonly string[])[]) => string;

interface OptionGroup {
  readonly name: string;
  readonly options: readonly Option[];
}

/** The top-level commands with all their subcommands, in the order of the help. The program defines only one of them in each run. */
export const topCommands: readonly Command[] = await Promise.all(
  [...commands.map(({ name }) => name), "help"].map(async (name) =>
    (await defineProgram([name], processIo)).commands.find((each) => each.name() === name)!,
  ),
);

const CONNECTION_FLAGS = Object.keys(connectionOptions).map((key) => `--${key}`);
/** The options that the program accepts before a command. A command that has the same ones only refers to them. */
const sharedOptions: readonly Option[] = topCommands[0]!.parent!.options.filter(({ long = "" }) => long !== "--version");
/** The default of these options is the name of the host that writes the page. */
const NAMED_LIKE_HOST = /^mesarch (master --name|agent --hostname)$/;

/** Options that several commands have together. The page describes each group once, as the named command defines it. */
const optionGroups: readonly OptionGroup[] = [
  optionGroup("etcd", "snapshot save", /^--etcd-/),
  optionGroup("configuration", "master", /^--(config|show-config)$/),
  optionGroup("logs", "master", /^--log-(level|file)$/),
  optionGroup("rollout", "service scale", /^--(wait|detach)$/),
  optionGroup("`--root`", "setup", /^--root$/),
];

function optionGroup(name: string, path: string, flags: RegExp): OptionGroup {
  const command = topCommands.flatMap((top) => [top, ...top.commands]).find((each) => nameOf(each) === `mesarch ${path}`)!;
  return { name, options: command.options.filter(({ long = "", hidden }) => !hidden && flags.test(long)) };
}

export function commandOverview(table: Table): string {
  const groups = Map.groupBy(topCommands, (command) => command.helpGroup().replace(/:$/, ""));
  const rows = [...groups].flatMap(([group, members]) =>
    members.map((command, index) => [index === 0 ? group : "", `[\`${command.name()}\`](#mesarch-${command.name()})`, prose(command.description())]),
  );
  return table(["group", "command", "purpose"], rows);
}

export function sharedOptionTable(table: Table): string {
  return table(
    ["option", "meaning"],
    sharedOptions.map((option) => [`\`${option.flags}\``, prose(option.description)]),
  );
}

export function optionGroupTable(table: Table): string {
  const rows = optionGroups.flatMap(({ name, options }) =>
    options.map((option, index) => [index === 0 ? name : "", `\`${option.flags}\``, prose(option.description)]),
  );
  return table(["group", "option", "meaning"], rows);
}

export function commandReference(table: Table): string {
  return topCommands.flatMap((command) => section(command, table)).join("\n\n");
}

/** Returns the paragraphs for a command and its visible subcommands. */
function section(command: Command, table: Table): string[] {
  const help = command.createHelp();
  const children = help.visibleCommands(command);
  const options = command.options.filter(({ hidden }) => !hidden);
  const groups = optionGroups.filter((group) => group.options.every((option) => isAmong(options, option)));
  const described = [...sharedOptions, ...groups.flatMap((group) => group.options)];
  const sharedFlags = options.filter((option) => isAmong(sharedOptions, option)).map(({ long = "" }) => long);
  const shared = [...groups.map(({ name }) => name), ...sharedNames(sharedFlags)];
  const rows = [
    ...help.visibleArguments(command).map((argument) => [`\`${argument.name()}\``, prose(help.argumentDescription(argument))]),
    ...options.filter((option) => !isAmong(described, option)).map((option) => [`\`${option.flags}\``, optionText(command, option)]),
  ];
  const aliases = command.aliases().map((alias) => ` Its short name is \`${alias}\`.`);
  const notes = textAfterHelp(command);
  return [
    `${topCommands.includes(command) ? "###" : "####"} ${nameOf(command)}`,
    `\`${nameOf(command)} ${command.usage()}\`: ${prose(command.description())}.${aliases.join("")}`,
    ...(children.length > 0 ? [`Subcommands: ${children.map(link).join(", ")}.`] : []),
    ...(rows.length > 0 ? [table(["option", "meaning"], rows)] : []),
    ...(shared.length > 0 ? [`[Shared options](#shared-options): ${shared.join(", ")}.`] : []),
    ...(notes === "" ? [] : [`\`\`\`text\n${notes}\n\`\`\``]),
    ...children.flatMap((child) => section(child, table)),
  ];
}

function isAmong(options: readonly Option[], { flags, description }: Option): boolean {
  return options.some((each) => each.flags === flags && each.description === description);
}

function sharedNames(flags: readonly string[]): string[] {
  const hasConnection = CONNECTION_FLAGS.every((flag) => flags.includes(flag));
  const others = flags.filter((flag) => !hasConnection || !CONNECTION_FLAGS.includes(flag));
  return [...(hasConnection ? ["connection"] : []), ...others.map((flag) => `\`${flag}\``)];
}

function optionText(command: Command, option: Option): string {
  const text = command.createHelp().optionDescription(option);
  return prose(NAMED_LIKE_HOST.test(`${nameOf(command)} ${option.long}`) ? text.replace(/\(default [^;)]*/, "(default: the host's name") : text);
}

function link(command: Command): string {
  return `[\`${command.name()}\`](#${nameOf(command).replaceAll(" ", "-")})`;
}

/** Commander has no getter for the text of `addHelpText`, so this prints the help and removes the generated part. */
function textAfterHelp(command: Command): string {
  let printed = "";
  command.configureOutput({ writeOut: (text) => void (printed += text) }).outputHelp();
  return printed.replace(command.helpInformation(), "").replace(/^\n+|\s+$/g, "");
}

/** Escapes what Markdown would take for emphasis, HTML or a link. */
function prose(text: string): string {
  return text.replace(/[*<[\\]/g, "\\$&");
}
