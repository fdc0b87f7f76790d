/** A line for `/bin/sh -c`, or a program with its arguments, which no shell sees. */
export type CommandLine = string | readonly string[];

/** As CommandInfo has it. */
export function commandLine(command: CommandLine): { shell: boolean; value: string; arguments: string[] } {
  if (typeof command === "string") return { shell: true, value: command, arguments: [] };
  return { shell: false, value: command[0] ?? "", arguments: [...command] };
}
