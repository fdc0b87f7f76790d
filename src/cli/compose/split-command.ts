/** Splits a command that is written as one string. Quotes and backslashes group its arguments, but no shell runs it. */
import type { Field } from "../../frameworks/common/documents/field.ts";
import { readText } from "./values.ts";

export function splitCommand(field: Field): string[] {
  const text = readText(field);
  const argv: string[] = [];
  let argument: string | undefined;
  let quote: string | undefined;
  for (let index = 0; index < text.length; index++) {
    const character = text[index]!;
    if (quote === undefined && " \t\r\n".includes(character)) {
      if (argument !== undefined) argv.push(argument);
      argument = undefined;
      continue;
    }
    argument ??= "";
    if (character === "\\" && quote !== "'") argument += text[++index] ?? field.refuse("ends with a backslash", "Remove it.");
    else if (character === quote) quote = undefined;
    else if (quote !== undefined) argument += character;
    else if (character === '"' || character === "'") quote = character;
    // Docker Compose silently drops the rest of the command.
    else if (";&|<>".includes(character)) field.refuse(`has ${character} outside of quotes, but no shell runs it`, `Write it as sh -c "…".`);
    else argument += character;
  }
  if (quote !== undefined) field.refuse(`has no closing ${quote}`, "Add it, or write the command as a list.");
  return argument === undefined ? argv : [...argv, argument];
}
