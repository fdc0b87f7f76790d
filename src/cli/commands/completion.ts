/** `mesarch completion`: prints a completion script, and serves its requests. */
import { Argument } from "commander";
import { isPrintable, printable } from "../../util/base/printable.ts";
import type { Define } from "../commands.ts";
import { bashReply, parseBashLine } from "../completion/bash-words.ts";
import { commandTree, MAX_DESCRIPTION_LENGTH } from "../completion/command-tree.ts";
import { type Candidate, expectedAfter } from "../completion/expected.ts";
import { scripts, type Shell } from "../completion/scripts.ts";
import type { Io } from "../io.ts";

export const define: Define = (command, io) => {
  const shell = (): Argument => new Argument("<shell>", "the shell to print a script for").choices(Object.keys(scripts));
  command
    .addArgument(shell())
    .addHelpText(
      "after",
      `
Add one of these lines to the shell's start-up file. mesarch must be on PATH.

  source <(mesarch completion bash)     ~/.bashrc
  source <(mesarch completion zsh)      ~/.zshrc, after compinit
  mesarch completion fish | source      ~/.config/fish/config.fish`,
    )
    .action((name: Shell) => void io.stdout.write(scripts[name]));

  // Bash passes the line and the text to be replaced. The others pass the words, without their quoting.
  command
    .command("candidates", { hidden: true })
    .addArgument(shell())
    .argument("[words...]")
    .action(async (name: Shell, words: string[]) => {
      const line = name === "bash" ? parseBashLine(words[0] ?? "") : undefined;
      const found = await complete((line?.words ?? words).slice(1), io);
      const format = (candidate: Candidate): string => (line === undefined ? described(candidate) : bashReply(line, words[1] ?? "", candidate.value));
      // Written as bytes, because tabs are filtered out of strings.
      io.stdout.write(Buffer.from(`${(found === "files" ? [found] : ["values", ...found.map(format)]).join("\n")}\n`));
    });
};

async function complete(words: readonly string[], io: Io): Promise<readonly Candidate[] | "files"> {
  const { what, lead, given } = expectedAfter(await commandTree(words.slice(0, -1), io), words);
  if (what === "files") return what;
  const prefix = (words.at(-1) ?? "").slice(lead.length);
  let all: readonly Candidate[];
  if (typeof what === "string") {
    const { lookUpNames } = await import("../completion/cluster-names.ts");
    // An error must not disturb the user's prompt. The command itself will report it.
    all = (await lookUpNames(what, prefix, given, io).catch(() => [])).filter(({ value }) => isSafeName(value));
  } else all = what;
  const byValue = new Map(all.filter(({ value }) => value.startsWith(prefix)).map((candidate) => [candidate.value, candidate]));
  return Array.from(byValue.values(), ({ value, description }) => ({ value: lead + value, description }));
}

/** Other users choose names. One that begins with a dash would become an option, and fish does not quote a leading tilde. */
function isSafeName(name: string): boolean {
  return name !== "" && isPrintable(name) && !/^[-~\u2010-\u2015\u2212]/.test(name);
}

function described({ value, description = "" }: Candidate): string {
  return description === "" ? value : `${value}\t${printable(description).slice(0, MAX_DESCRIPTION_LENGTH)}`;
}
