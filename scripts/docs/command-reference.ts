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
const allCommands: readonly Command[] = topCommands.flatMap(withSubcommands);

/** In characters. */
const SHORT_DESCRIPTION = 35;
/** If a command has this many options and each has a variable, the page states that once. */
const MANY_OPTIONS = 4;
/** The variable at the end of an option's description, alone or after the default. */
const VARIABLE = / \(env \w+\)$|; env \w+(?=\)$)/;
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
  const command = allCommands.find((each) => pathOf(each) === path)!;
  return { name, options: command.options.filter(({ long = "", hidden }) => !hidden && flags.test(long)) };
}

export function commandOverview(table: Table): string {
  const groups = Map.groupBy(topCommands, (command) => command.helpGroup().replace(/:$/, ""));
  const rows = [...groups].map(([group, members]) => [group, members.map((command) => link(command, command.name())).join(", ")]);
  return table(["subject", "commands"], rows);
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
  const groups = optionGroups.filter((group) => group.options.every((option) => isAmong(visibleOptions(command), option)));
  const described = [...sharedOptions, ...groups.flatMap((group) => group.options)];
  const options = visibleOptions(command).filter((option) => !isAmong(described, option));
  const byOwner = Map.groupBy(options, (option) => firstCommandWith(option) ?? command);
  const allHaveVariables = options.length >= MANY_OPTIONS && options.every(({ description }) => VARIABLE.test(description));
  const rows = [
    ...help.visibleArguments(command).map((argument) => [`\`${argument.name()}\``, prose(help.argumentDescription(argument))]),
    ...(byOwner.get(command) ?? []).map((option) => {
      const text = optionText(command, option);
      return [`\`${option.flags}\``, allHaveVariables ? text.replace(VARIABLE, "") : text];
    }),
  ];
  const others = [
    ...[...byOwner].filter(([owner]) => owner !== command).map(([owner, same]) => `${flagList(same)} as in ${link(owner, pathOf(owner))}`),
    ...(groups.length > 0 ? [`the [group${groups.length > 1 ? "s" : ""}](#shared-options) ${groups.map(({ name }) => name).join(", ")}`] : []),
  ];
  const remarks = [
    ...(allHaveVariables && rows.length > 0 ? ["Each of these options has a [variable](configuration.md#sources)."] : []),
    ...(others.length > 0 ? [`${rows.length > 0 ? "Further options" : "Options"}: ${others.join("; ")}.`] : []),
    ...sharedOptionsRemark(command),
  ];
  const notes = textAfterHelp(command);
  return [
    `${topCommands.includes(command) ? "###" : "####"} ${nameOf(command)}`,
    summary(command),
    ...(children.length > 0 ? [`Subcommands: ${children.map((child) => link(child, child.name())).join(", ")}.`] : []),
    ...(rows.length > 0 ? [table(["option", "meaning"], rows)] : []),
    ...(remarks.length > 0 ? [remarks.join(" ")] : []),
    ...(notes === "" ? [] : [`\`\`\`text\n${notes}\n\`\`\``]),
    ...children.flatMap((child) => section(child, table)),
  ];
}

function summary(command: Command): string {
  const purpose = prose(command.description()).replace(/^./, (letter) => letter.toUpperCase());
  const usage = command.usage().replace(/^\[options\] ?(?:\[command\] ?)?/, "");
  const aliases = command.aliases().map((alias) => `Short name: \`${alias}\`.`);
  return [`${purpose}.`, ...(usage === "" ? [] : [`Arguments: \`${usage}\`.`]), ...aliases].join(" ");
}

/** The page describes a repeated option under the first command that has it. A short description is cheaper to repeat than to look up. */
function firstCommandWith(option: Option): Command | undefined {
  return option.description.length > SHORT_DESCRIPTION ? allCommands.find((command) => isAmong(visibleOptions(command), option)) : undefined;
}

/** Most commands take the connection options and `--output`, so the page names only the exceptions. */
function sharedOptionsRemark(command: Command): string[] {
  const options = visibleOptions(command);
  const flags = options.filter((option) => isAmong(sharedOptions, option)).map(({ long = "" }) => long);
  const hasConnection = CONNECTION_FLAGS.every((flag) => flags.includes(flag));
  const others = flags.filter((flag) => !hasConnection || !CONNECTION_FLAGS.includes(flag));
  const onlyHasSubcommands = command.commands.length > 0 && options.length === 0;
  if (onlyHasSubcommands || (hasConnection && others.join() === "--output")) return [];
  const names = [...(hasConnection ? ["connection"] : []), ...others.map((flag) => `\`${flag}\``)];
  return [`Shared options: ${names.join(", ") || "none"}.`];
}

function withSubcommands(command: Command): Command[] {
  return [command, ...command.createHelp().visibleCommands(command).flatMap(withSubcommands)];
}

function visibleOptions(command: Command): Option[] {
  return command.options.filter(({ hidden }) => !hidden);
}

function isAmong(options: readonly Option[], option: Option): boolean {
  const keyOf = ({ flags, description, defaultValue, argChoices }: Option): string => JSON.stringify([flags, description, defaultValue, argChoices]);
  return options.some((each) => each.long === option.long && keyOf(each) === keyOf(option));
}

function flagList(options: readonly Option[]): string {
  return options.map(({ long, flags }) => `\`${long ?? flags}\``).join(", ");
}

function optionText(command: Command, option: Option): string {
  const text = command.createHelp().optionDescription(option);
  return prose(NAMED_LIKE_HOST.test(`${nameOf(command)} ${option.long}`) ? text.replace(/\(default [^;)]*/, "(default: the host's name") : text);
}

function pathOf(command: Command): string {
  return nameOf(command).replace(/^mesarch /, "");
}

function link(command: Command, text: string): string {
  return `[\`${text}\`](#${nameOf(command).replaceAll(" ", "-")})`;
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
