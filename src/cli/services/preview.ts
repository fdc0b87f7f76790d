/** Ends a dry run of `mesarch service apply`. */
import type { ChangeReport } from "../../frameworks/services/api/native.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { type ApplyFlags, exitIfDifferent } from "../apply-options.ts";
import type { Client } from "../client.ts";

export function finishPreview(client: Client, { changes, unlisted }: ChangeReport, flags: ApplyFlags): void {
  for (const id of unlisted ?? []) client.note(`${printable(id)} is deployed, but not in the file; --prune would remove it`);
  exitIfDifferent(flags, changes.some(({ action }) => action !== "none") || (unlisted?.length ?? 0) > 0);
  if (flags.exitCode !== true || unlisted !== undefined) return;
  throw new MesarchError("refused", "the services framework is of an earlier release, which does not name the services that a file lacks", {
    remedy: "Upgrade it, or use --dry-run --prune.",
  });
}
