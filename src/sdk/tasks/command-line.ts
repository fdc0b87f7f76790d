import { listOf } from "../arguments.ts";

/** A string for `/bin/sh -c`, or a program and its arguments, which are run without a shell. */
export type CommandLine = string | readonly string[];

/** Converts a command line to the fields of `CommandInfo`. */
export function commandLine(command: CommandLine): { shell: boolean; value: string; arguments: string[] } {
  if (typeof command === "string") return { shell: true, value: command, arguments: [] };
  const argv = listOf("command", command);
  return { shell: false, value: argv[0] ?? "", arguments: argv };
}
