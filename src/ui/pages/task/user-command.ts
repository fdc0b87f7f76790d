import { wordsText } from "../../../core/model/command-text.ts";

interface Command {
  readonly shell?: boolean | undefined;
  readonly value?: string | undefined;
  readonly arguments: readonly string[];
}

/** The services framework puts a script in front of a command to write its templates; see its launch/templates.ts. */
const SCRIPT_START = "(umask 077 && ";
const SCRIPT_END = ") || exit; unset MESARCH_TEMPLATE_0";
/** `sh -c SCRIPT sh` */
const WRAPPER_ARGUMENTS = 4;

/** Returns the command as its user wrote it. */
export function userCommand({ shell, value = "", arguments: args }: Command): string {
  if (shell !== false || args.length === 0) return withoutScript(value);
  const script = args[2] ?? "";
  return wordsText(args.slice(withoutScript(script) === script ? 0 : WRAPPER_ARGUMENTS));
}

function withoutScript(line: string): string {
  const end = line.startsWith(SCRIPT_START) ? line.indexOf(SCRIPT_END) : -1;
  const separator = end < 0 ? -1 : line.indexOf("; ", end + SCRIPT_END.length);
  return separator < 0 ? line : line.slice(separator + 2);
}
