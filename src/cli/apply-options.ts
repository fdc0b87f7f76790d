/** The options that `service apply` and `cron apply` have for a project in git. */
import { type Command, InvalidArgumentError, Option } from "commander";
import { historyLimits } from "../core/model/change-history.ts";
import { Exit, EXIT_DIFFERENT } from "./exit-codes.ts";

export type ApplyFlags = Readonly<Partial<{ note: string; exitCode: boolean }>>;

export function withApplyOptions(command: Command): Command {
  const exitCode = new Option("--exit-code", `like --dry-run, and exit with ${EXIT_DIFFERENT} if the file differs from what is deployed`);
  return command
    .addOption(exitCode.implies({ dryRun: true }))
    .option("--note <text>", "add this text, such as a commit, to the entries in mesarch history", checkedNote);
}

function checkedNote(note: string): string {
  if (note.length <= historyLimits.noteLength) return note;
  throw new InvalidArgumentError(`A note may have ${historyLimits.noteLength} characters.`);
}

export function exitIfDifferent({ exitCode }: ApplyFlags, isDifferent: boolean): void {
  if (exitCode === true && isDifferent) throw new Exit(EXIT_DIFFERENT);
}
