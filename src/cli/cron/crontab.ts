/** Recognizes a crontab, and translates its entries to `mesarch cron add` commands for a POSIX shell. */
import { basename, resolve } from "node:path";
import { documentOf } from "../../frameworks/common/documents/document.ts";
import { readJob } from "../../frameworks/cron/jobs/read-job.ts";
import { shellQuoteIfNeeded as quote } from "../../util/base/shell-quote.ts";
import { decodeTextLossily } from "../../util/text/decode-text-file.ts";

interface Entry {
  readonly line: number;
  readonly schedule: string;
  /** The command. In a system crontab, a user comes before it. */
  readonly rest: string;
  /** The assignments above the entry. */
  readonly variables: ReadonlyMap<string, string>;
}

const ENTRY = /^(@[a-z]+|[\d*~][^\s:]*(?:[ \t]+\S+){4})[ \t]+(\S.*)$/;
const ASSIGNMENT = /^([A-Za-z_][\w.-]*)[ \t]*=(.*)$/;
/** These configure the cron daemon, not the command. */
const DAEMON_VARIABLES = ["CRON_TZ", "MAILTO", "MAILFROM", "RANDOM_DELAY"];
/** Each command repeats all variables above its entry, so a small file could have a huge translation. */
const MAX_SCRIPT_LENGTH = 1024 * 1024;
/** The length of a command without its entry's text and variables. */
const COMMAND_LENGTH = 100;

export interface CrontabAdvice {
  /** Every line is a command or a comment, so it can be pasted as a whole. */
  readonly script: string;
  /** Comments that quote nothing from the file, so they need no redaction. */
  readonly notes: readonly string[];
}

/** Returns undefined if the file is not a crontab. */
export function crontabAdvice(path: string, content: Uint8Array): CrontabAdvice | undefined {
  // Cron accepts any encoding, and often only a comment is not UTF-8.
  const text = decodeTextLossily(content);
  const { entries, unreadLines, endLine } = readCrontab(text);
  if (entries.length === 0 || entries.length < unreadLines.length) return undefined;
  const isSystemPath = /\/etc\/crontab$|\/cron\.d\/[^/]+$/.test(resolve(path));
  const hasUsers = isSystemPath || entries.some(({ rest }) => /^(?:root|nobody|daemon|www-data)\s/.test(rest));
  const prefix = (path === "-" ? undefined : /\w[\w-]{0,99}/.exec(basename(path))?.[0]) ?? "crontab";
  const script = [
    "# These commands create its jobs. A job runs in an empty directory on any agent, and sends no mail.",
    "# Times are in UTC unless --time-zone is given.",
    ...entries.map((entry, index) => commandOf(entry, `${prefix}-${index + 1}`, hasUsers)),
    ...unreadLines.map((line) => `# Line ${line} is left out: it is neither an entry nor a variable.`),
  ].join("\n");
  const notes = entries
    .filter(({ rest }) => rest.includes("\\\\"))
    .map(({ line }) => `# Line ${line}: a double backslash in its command becomes one, as in Debian's cron. Other cron programs may keep both.`);
  if (endLine !== undefined) notes.push(`# The lines from ${endLine} on are left out, because the commands would exceed 1 MiB. Split the file.`);
  return { script, notes };
}

function readCrontab(text: string): { entries: Entry[]; unreadLines: number[]; endLine: number | undefined } {
  const entries: Entry[] = [];
  const unreadLines: number[] = [];
  const variables = new Map<string, string>();
  let variablesLength = 0;
  let scriptLength = 0;
  let endLine: number | undefined;
  for (const [index, written] of text.split(/\r\n?|\n/).entries()) {
    const content = written.trimStart();
    if (content === "" || content.startsWith("#")) continue;
    const [, name, value] = ASSIGNMENT.exec(content) ?? [];
    const [, schedule, rest] = ENTRY.exec(content) ?? [];
    if (name !== undefined) variablesLength += content.length;
    else if (schedule !== undefined) scriptLength += COMMAND_LENGTH + variablesLength + content.length;
    if (scriptLength > MAX_SCRIPT_LENGTH) {
      endLine = index + 1;
      break;
    }
    if (name !== undefined) variables.set(name, value!.trim().replace(/^(["'])(.*)\1$/, "$2"));
    else if (schedule === undefined) unreadLines.push(index + 1);
    else entries.push({ line: index + 1, schedule: schedule.replace(/\s+/g, " "), rest: rest!, variables: new Map(variables) });
  }
  // A YAML file of jobs can have a crontab inside a command.
  return { entries: /^\s{0,8}(?:- )?(?:name|jobs):/m.test(text) ? [] : entries, unreadLines, endLine };
}

function commandOf({ line, schedule, rest, variables }: Entry, name: string, hasUsers: boolean): string {
  const leftOut = (reason: string): string => `# Line ${line} is left out: ${reason}.`;
  if (schedule === "@reboot") return leftOut("@reboot has no equivalent; run the program as a service");
  if (!isSupported(schedule)) return leftOut("its schedule is not supported");
  const [, user, command = rest] = (hasUsers ? /^(\S+)\s+(\S.*)$/.exec(rest) : undefined) ?? [];
  // Cron starts a run while an earlier one is still running, and makes up none after an outage.
  const args = ["mesarch", "cron", "add", name, "--schedule", schedule, "--overlap", "allow", "--catch-up", "none"];
  const zone = variables.get("CRON_TZ");
  if (zone) args.push("--time-zone", zone);
  if (user !== undefined) args.push("--user", user);
  for (const [key, value] of variables) if (!DAEMON_VARIABLES.includes(key)) args.push("--env", `${key}=${value}`);
  args.push("--", scriptOf(command, variables.get("SHELL") || "/bin/sh"));
  // The terminal would interpret them, and could show another command than the one that is pasted.
  if (args.some((arg) => /(?!\t)[\p{Cc}\p{Bidi_Control}]/u.test(arg))) return leftOut("it or one of its variables has control characters");
  if (args.some((arg) => arg.includes("\ufffd"))) return leftOut("it or one of its variables is not UTF-8; convert the file");
  return args.map(quote).join(" ");
}

function isSupported(schedule: string): boolean {
  try {
    readJob(documentOf({ name: "sample", command: "true", schedule }));
    return true;
  } catch {
    return false;
  }
}

/**
 * In a crontab, `%` ends the command or a line of its standard input, and `\%` is a percent sign: `cat%a%b` prints two lines.
 * Debian's cron also turns `\\` into one backslash, but only in the command.
 */
function scriptOf(text: string, shell: string): string {
  const end = text.matchAll(/\\.|%/g).find(([match]) => match === "%")?.index ?? text.length;
  const unescaped = text.slice(0, end).replaceAll(/\\([\\%])/g, "$1");
  // The options -n and -q control only mail and logging.
  const command = unescaped.replace(/^(?:-[nq]\s+)+/, "");
  const lines = text.slice(end + 1).split(/(?<!\\)%/);
  const input = lines.map((line) => line.replaceAll("\\%", "%"));
  if (input.at(-1) === "") input.pop();
  const inShell = `${quote(shell)} -c ${quote(command)}`;
  if (input.length > 0) return `printf '%s\\n' ${input.map(quote).join(" ")} | ${inShell}`;
  return shell === "/bin/sh" ? command : inShell;
}
