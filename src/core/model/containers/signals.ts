/** Linux signals as Docker and OCI images name them. */

/** In the order of their numbers, from 1. */
const STANDARD = (
  "HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM STKFLT " +
  "CHLD CONT STOP TSTP TTIN TTOU URG XCPU XFSZ VTALRM PROF WINCH IO PWR SYS"
).split(" ");
const ALIASES: Readonly<Record<string, string>> = { IOT: "ABRT", CLD: "CHLD", POLL: "IO" };
const [RTMIN, RTMAX] = [34, 64];

export const SIGKILL = 9;
export const SIGTERM = 15;

/** Parses `SIGINT`, `int`, `2`, `SIGRTMIN+3` or `RTMAX-1`. Returns undefined if the text is not a signal. */
export function parseSignal(text: string): number | undefined {
  if (/^\d{1,2}$/.test(text)) return within(Number(text), 1, RTMAX);
  const name = text.toUpperCase().replace(/^SIG/, "");
  const [, base, offset = "0"] = /^(RTMIN|RTMAX)([+-]\d{1,2})?$/.exec(name) ?? [];
  if (base !== undefined) return within((base === "RTMIN" ? RTMIN : RTMAX) + Number(offset), RTMIN, RTMAX);
  return within(STANDARD.indexOf(ALIASES[name] ?? name) + 1, 1, RTMAX);
}

function within(number: number, lowest: number, highest: number): number | undefined {
  return number >= lowest && number <= highest ? number : undefined;
}
