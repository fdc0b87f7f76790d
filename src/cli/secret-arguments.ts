/** Removes secrets from this process's command line, which every user of the host can read. */
import { HIDDEN, uriWithoutSecrets } from "../util/base/redaction.ts";

/** Carries the real arguments when process 1 executes itself again: see first-process.ts. Other users cannot read the environment. */
const REEXEC_VARIABLE = "MESARCH_REEXEC_ARGUMENTS";
/** The start of a JWT, whose header is JSON in base64. */
const TOKEN = /eyJ[\w-]*\..*/s;

/** By option name: returns the public part of its value. */
const REDACTORS = new Map<string, (value: string) => string>([
  ["token", (value) => (value.includes("/") ? value : HIDDEN)],
  ["join-token", (value) => (value.includes("/") ? value : HIDDEN)],
  ["docker-config", (value) => (value.includes("{") ? HIDDEN : value)],
  ["secret", (value) => (/^\w+=@/.test(value) ? value : withoutValue(value))],
  ["webhook", withoutUrl],
  ["slack", withoutUrl],
  ["heartbeat", withoutUrl],
  ["var", withoutValue],
  ["env", withoutValue],
  ["e", withoutValue],
]);

/** Returns the arguments of the command, and rewrites the process's command line if they contain a secret. */
export function takeArguments(): string[] {
  const passed = process.env[REEXEC_VARIABLE];
  delete process.env[REEXEC_VARIABLE];
  if (passed !== undefined) return JSON.parse(passed) as string[];
  const args = process.argv.slice(2);
  const redacted = redactArguments(args);
  if (redacted.every((arg, index) => arg === args[index])) return args;
  process.argv = [...process.argv.slice(0, 2), ...redacted];
  // The title overwrites the memory that /proc/PID/cmdline shows.
  process.title = ["mesarch", ...redacted].join(" ");
  if (process.pid === 1) process.env[REEXEC_VARIABLE] = JSON.stringify(args);
  return args;
}

export function redactArguments(args: readonly string[]): string[] {
  return args.map((arg, index) => {
    const [, flag = "", value = arg] = /^(-e|[-\u2010-\u2015\u2212]{1,2}[\w-]+=)(.*)$/s.exec(arg) ?? [];
    const redact = redactorOf(flag === "" ? (args[index - 1] ?? "") : flag);
    return flag + uriWithoutSecrets(redact?.(value) ?? value).replace(TOKEN, HIDDEN);
  });
}

/** Typographic dashes count as hyphens, as in `plainDashes`. */
function redactorOf(flag: string): ((value: string) => string) | undefined {
  return REDACTORS.get(/^[-\u2010-\u2015\u2212]{1,2}([\w-]+)=?$/.exec(flag)?.[1] ?? "");
}

/** The path of such a URL is its token. `@FILE` has no secret. */
function withoutUrl(value: string): string {
  return value.startsWith("@") || value === "-" ? value : HIDDEN;
}

function withoutValue(assignment: string): string {
  return assignment.replace(/=.*/s, `=${HIDDEN}`);
}
