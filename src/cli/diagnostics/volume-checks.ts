/** Checks that the volumes of services have the copies and backups that they ask for. A volume that asks for none is only information. */
import type { ProtectionReport } from "../../core/model/volume-protection.ts";
import { describeSaves, subjectOf, summarizeProtection } from "../output/protection.ts";
import { type Finding, ok, warning } from "./finding.ts";

export function checkVolumes(report: ProtectionReport | undefined, nowMs: number): Finding[] {
  if (report === undefined || report.total === 0) return [];
  const findings = report.listed.map((volumes): Finding => {
    const message = `${subjectOf(volumes)}: ${describeSaves(volumes, nowMs)}`;
    const problems = volumes.warnings.map((each) => each.message).join("; ");
    return problems === "" ? ok("volumes", message) : warning("volumes", `${message}; ${problems}`, `See mesarch service status ${volumes.service}.`);
  });
  const summary = ok("volumes", summarizeProtection(report));
  const remedy = `To survive the loss of a host, add durability: { copies: 1 } to ${report.recommended.join(", ")}. See docs/copies.md.`;
  return [report.recommended.length === 0 ? summary : { ...summary, remedy }, ...findings];
}
