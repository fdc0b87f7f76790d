/** Quotes arguments for a POSIX shell. */

export function shellQuote(argument: string): string {
  return `'${argument.replaceAll("'", "'\\''")}'`;
}

/** For commands that are shown to users. A leading `=` needs quotes, because zsh expands it. */
export function shellQuoteIfNeeded(argument: string): string {
  return /^[\w@/.:,+-][\w@/.:=,+-]*$/.test(argument) ? argument : shellQuote(argument);
}
