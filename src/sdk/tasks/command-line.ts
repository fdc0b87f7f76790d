import { listOf } from "../arguments.ts";

/** A line for `/bin/sh -c`, or a program with its arguments, which no shell sees. */
export type CommandLine = string | readonly string[];

/** As CommandInfo has it. */
export function commandLine(command: CommandLine): { shell: boolean; value: string; arguments: string[] } {
  if (typeof command === "string") return { shell: true, value: command, arguments: [] };
  const argv = listOf("command", command);
  return { shell: false, value: argv[0] ?? "", arguments: argv };
}
