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
/** The headings of so few subcommands need no index above them. */
const FEW_SUBCOMMANDS = 5;
/** The page states these short names once. */
const USUAL_ALIASES: Readonly<Record<string, string>> = { list: "ls", remove: "rm" };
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
  optionGroup("rollout", "service scale", /^--(dry-run|show-secrets|wait|detach)$/),
  optionGroup("`--root`", "setup", /^--root$/),
];

/** These commands have notes in their help that the manual repeats elsewhere, so the page links that place instead. */
const NOTES_ELSEWHERE: Readonly<Record<string, string>> = {
  "service cp": "[Copy files](../apps/reach-in.md#copy-files)",
  "service run": "[One-off commands](../apps/one-off-commands.md)",
  "data restore":
    "[Get data back](../recover/lost-data.md) to choose a source, and [the cluster's state](../recover/cluster-state.md) if etcd is lost",
  "data release": "[Let an instance go](../data/host-paths.md#let-an-instance-go)",
  "task signal": "[Send a signal](../apps/tasks.md#send-a-signal)",
  "task exec": "the notes on [`service exec`](#mesarch-service-exec)",
  context: "[Switch between clusters](../start/command-line.md#switch-between-clusters)",
  master: "[Signals](configuration.md#signals)",
  agent: "[Signals](configuration.md#signals)",
};

/** Every option, with a link to a place that can describe it. */
const describedOptions: readonly { readonly option: Option; readonly place: string }[] = [
  ...sharedOptions.map((option) => ({ option, place: "[the shared options](#shared-options)" })),
  ...optionGroups.flatMap(({ name, options }) => options.map((option) => ({ option, place: `[the group ${name}](#shared-options)` }))),
  ...allCommands.flatMap((command) => visibleOptions(command).map((option) => ({ option, place: link(command, pathOf(command)) }))),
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

export function commandReference(): string {
  return topCommands.flatMap(section).join("\n\n");
}

/** Returns the paragraphs for a command and its visible subcommands. */
function section(command: Command): string[] {
  const children = command.createHelp().visibleCommands(command);
  const hasIndex = children.length > FEW_SUBCOMMANDS;
  return [
    `${topCommands.includes(command) ? "###" : "####"} ${nameOf(command)}`,
    summary(command),
    hasIndex ? `Subcommands: ${children.map((child) => link(child, child.name())).join(", ")}.` : "",
    ...optionParagraphs(command),
    notes(command),
    ...children.flatMap(section),
  ].filter((paragraph) => paragraph !== "");
}

function summary(command: Command): string {
  const purpose = prose(command.description()).replace(/^./, (letter) => letter.toUpperCase());
  const usage = command.usage().replace(/^\[options\] ?(?:\[command\] ?)?/, "");
  const aliases = command.aliases().map((alias) => `Short name: \`${alias}\`.`);
  const isUsual = command.aliases().join() === USUAL_ALIASES[command.name()];
  const missing = command.name() in USUAL_ALIASES && aliases.length === 0 ? ["It has no short name."] : [];
  return [`${purpose}.`, ...(usage === "" ? [] : [`Arguments: \`${usage}\`.`]), ...(isUsual ? [] : aliases), ...missing].join(" ");
}

/** Returns the list of a command's arguments and options, and a paragraph about the options that are described elsewhere. */
function optionParagraphs(command: Command): string[] {
  const help = command.createHelp();
  const groups = optionGroups.filter((group) => group.options.every((option) => isAmong(visibleOptions(command), option)));
  const described = [...sharedOptions, ...groups.flatMap((group) => group.options)];
  const options = visibleOptions(command).filter((option) => !isAmong(described, option));
  const allHaveVariables = options.length >= MANY_OPTIONS && options.every(hasVariable);
  const bySource = Map.groupBy(options, (option) => referenceTo(command, option));
  const items = [
    ...help.visibleArguments(command).map((argument) => `- \`${argument.name()}\`: ${prose(help.argumentDescription(argument))}`),
    ...(bySource.get(undefined) ?? []).map((option) => {
      const text = optionText(command, option);
      return `- \`${option.flags}\`: ${(allHaveVariables ? text.replace(VARIABLE, "") : text).replace(/ \(default false\)$/, "")}`;
    }),
    ...[...bySource].flatMap(([source, same]) => (source === undefined ? [] : [`- ${flagList(same)}: ${source}`])),
    ...(groups.length > 0 ? [`- [Option group${groups.length > 1 ? "s" : ""}](#shared-options): ${groups.map(({ name }) => name).join(", ")}`] : []),
  ];
  const remarks = [
    ...(allHaveVariables ? ["Each of these options has a [variable](configuration.md#sources)."] : []),
    ...sharedOptionsRemark(command),
  ];
  return [items.join("\n"), remarks.join(" ")];
}

/**
 * Returns where the page describes a repeated option: in its group, or under the first command that has it, preferably with a variable.
 * A short description is cheaper to repeat than to look up.
 */
function referenceTo(command: Command, option: Option): string | undefined {
  if (option.description.length <= SHORT_DESCRIPTION) return undefined;
  const key = keyOf(option);
  const twins = describedOptions.filter((each) => each.option.long === option.long && keyOf(each.option) === key);
  const first = twins.find((each) => hasVariable(each.option)) ?? twins[0]!;
  if (first.place === link(command, pathOf(command))) return undefined;
  return `as in ${first.place}${hasVariable(first.option) === hasVariable(option) ? "" : ", but without a variable"}`;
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

function notes(command: Command): string {
  const elsewhere = NOTES_ELSEWHERE[pathOf(command)];
  if (elsewhere !== undefined) return `See ${elsewhere}.`;
  const text = textAfterHelp(command);
  return text === "" ? "" : `\`\`\`text\n${text}\n\`\`\``;
}

function withSubcommands(command: Command): Command[] {
  return [command, ...command.createHelp().visibleCommands(command).flatMap(withSubcommands)];
}

function visibleOptions(command: Command): Option[] {
  return command.options.filter(({ hidden }) => !hidden);
}

function isAmong(options: readonly Option[], option: Option): boolean {
  return options.some((each) => each.long === option.long && each.description === option.description && keyOf(each) === keyOf(option));
}

/** Two options have the same key if they differ at most in whether a variable sets them. */
function keyOf({ flags, description, defaultValue, argChoices }: Option): string {
  return JSON.stringify([flags, description.replace(VARIABLE, ""), defaultValue, argChoices]);
}

function hasVariable({ description }: Option): boolean {
  return VARIABLE.test(description);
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
