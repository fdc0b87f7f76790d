/** The commands that `cron apply` prints for a crontab, as a shell reads them. */
import { execFileSync } from "node:child_process";
import test from "ava";
import { jobsOfFile } from "../../src/cli/cron/job-files.ts";

const sh = (script: string): string => execFileSync("/bin/sh", ["-c", script], { encoding: "utf8" });
const POLICIES = ["--overlap", "allow", "--catch-up", "none"];

function translate(t, path: string, ...lines: string[]) {
  const { remedy } = t.throws(() => jobsOfFile(path, Buffer.from(lines.join("\n")), { showSecrets: true }), {
    code: "invalid",
    message: /is a crontab/,
  });
  const calls = sh(`mesarch() { printf '%s\\0' "$@"; echo; }\n${remedy}`).split("\0\n").slice(0, -1);
  return { remedy, commands: calls.map((call) => call.split("\0").slice(2)) };
}

test("each entry becomes a command with the variables above it, and the shell expands nothing", (t) => {
  const command = `echo "it's $HOME" $(echo x) * # note`;
  const { commands } = translate(
    t,
    "my.tab",
    "# m h",
    `*/5\t* * * mon  ${command}`,
    "MAILTO=me",
    "CRON_TZ=Asia/Tokyo",
    'A = " $b "\r',
    "@daily true",
  );
  t.deepEqual(commands, [
    ["my-1", "--schedule", "*/5 * * * mon", ...POLICIES, "--", command],
    ["my-2", "--schedule", "@daily", ...POLICIES, "--time-zone", "Asia/Tokyo", "--env", "A= $b ", "--", "true"],
  ]);
});

test("percent signs and SHELL have the effect that they have in a crontab", (t) => {
  const { commands } = translate(t, "-", "0 0 * * * echo 5\\%", "0 0 * * * cat # all%it's%1\\%%", "SHELL=/bin/echo", "0 0 * * * a;b");
  t.deepEqual(
    commands.map((words) => sh(words.at(-1))),
    ["5%\n", "it's\n1%\n", "-c a;b\n"],
  );
});

test("backslashes have the effect that they have in Debian's cron, which differs between the command and its input", (t) => {
  const entries = [String.raw`printf \%s 'a\\b\w\\\%'`, String.raw`cat%a\\b\w\\%c%d`, String.raw`cat # \\%input`];
  const { commands } = translate(t, "-", ...entries.map((entry) => `@daily ${entry}`));
  t.deepEqual(
    commands.map((args) => sh(args.at(-1))),
    [String.raw`a\b\w\%`, `${String.raw`a\\b\w\%c`}\nd\n`, "input\n"],
  );
});

test("a line with a double backslash is named, also while its command is hidden", (t) => {
  const { remedy } = t.throws(() => jobsOfFile("-", Buffer.from(String.raw`@daily grep '\\w' planted`)));
  t.regex(remedy, /^# Line 1: a double backslash/m);
  t.notRegex(remedy, /planted/);
});

test("a system crontab names users", (t) => {
  for (const [path, user] of [
    ["/etc/cron.d/db", "postgres"],
    ["-", "root"],
  ]) {
    t.deepEqual(translate(t, path, `0 0 * * * ${user} vacuum all`).commands[0].slice(-4), ["--user", user, "--", "vacuum all"]);
  }
});

test("entries without an equivalent are named", (t) => {
  const { commands, remedy } = translate(t, "-", "@reboot serve", "0~30 * * * * work", "0 0 * * * echo \u001b[2J");
  t.deepEqual([commands, remedy.match(/Line \d/g)], [[], ["Line 1", "Line 2", "Line 3"]]);
});

test("a faulty job file that contains a crontab keeps its own error", (t) => {
  const file = `name: a\ncpus: many\ncommand: |\n${"  0 0 * * * work\n".repeat(5)}`;
  t.throws(() => jobsOfFile("a.yaml", Buffer.from(file)), { message: /cpus: must be a number/ });
});

test("other encodings and line endings give the same commands, and a command that cannot be decoded is left out", (t) => {
  const advice = (content: Buffer): string => t.throws(() => jobsOfFile("-", content, { showSecrets: true })).remedy;
  const text = "# täglich\n0 3 * * * backup\n";
  for (const content of [Buffer.from(`\ufeff${text}`, "utf16le"), Buffer.from(text, "latin1"), Buffer.from(text.replaceAll("\n", "\r"))]) {
    t.is(advice(content), advice(Buffer.from(text)));
  }
  t.regex(advice(Buffer.from("0 3 * * * backup /café", "latin1")), /Line 1 is left out: .* not UTF-8/);
});
