/** The rows of the manual's tables of conditions and notices. */
import { CONDITIONS, type ExitRule, traitsOf } from "../../src/core/model/problems/conditions.ts";
import { NOTICES } from "../../src/core/model/problems/notices.ts";

const COMMANDS: Readonly<Record<ExitRule, string>> = { status: "`status`", workloads: "`status --workloads`", doctor: "`doctor`" };

export function conditionRows(): string[][] {
  return Object.entries(CONDITIONS).map(([code, { meaning }]) => {
    const { kind, severity, isExpected, notifyAfterMs, fails } = traitsOf({ code });
    const commands = fails.map((rule) => COMMANDS[rule]).join(", ") || "-";
    return [`\`${code}\``, `\`${kind}\``, isExpected === true ? `${severity}, expected` : severity, meaning, delayText(notifyAfterMs), commands];
  });
}

export function noticeRows(): string[][] {
  return Object.entries(NOTICES).map(([code, { severity, meaning }]) => [
    severity === "warning" ? `\`${code}\`` : `\`${code}\` (${severity})`,
    meaning,
  ]);
}

function delayText(ms: number | undefined): string {
  if (ms === undefined) return "never";
  if (ms === 0) return "immediately";
  return ms < 60_000 ? `${ms / 1_000} s` : `${ms / 60_000} min`;
}
