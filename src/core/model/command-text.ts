/** Shows a program and its arguments as the line that a shell would split into the same words. */
import { HIDDEN } from "../../util/base/redaction.ts";
import { shellQuoteIfNeeded } from "../../util/base/shell-quote.ts";

interface JobCommand {
  readonly command: string;
  readonly shell: boolean;
  readonly arguments?: readonly string[] | undefined;
  readonly container?: { readonly type: string } | undefined;
}

/** One placeholder stands for all hidden words. */
export function wordsText(words: readonly string[]): string {
  return words
    .filter((word, index) => word !== HIDDEN || words[index - 1] !== HIDDEN)
    .map((word) => (word === HIDDEN ? word : shellQuoteIfNeeded(word)))
    .join(" ");
}

/** Returns an empty string for a job that runs the command of its image. */
export function jobCommandText({ command, shell, arguments: words = [], container }: JobCommand): string {
  if (shell || words.length === 0) return command;
  if (command === "") return wordsText(words);
  // Except in a Docker container, the first argument is the program's own name.
  return wordsText([command, ...words.slice(container?.type === "DOCKER" ? 0 : 1)]);
}
