/** Describes the volumes that have the copies and backups that they ask for. The others are in the list of problems. */
import type { ProtectionReport } from "../../core/model/volumes/volume-protection.ts";
import { describeVolumes, summarizeProtection } from "../output/protection.ts";
import { type Finding, ok } from "./finding.ts";

export function checkVolumes(report: ProtectionReport | undefined, nowMs: number): Finding[] {
  if (report === undefined || report.total === 0) return [];
  const findings = report.listed.filter(({ warnings }) => warnings.length === 0).map((volumes) => ok("volumes", describeVolumes(volumes, nowMs)));
  const summary = ok("volumes", summarizeProtection(report));
  const remedy = `To survive the loss of a host, add durability: { copies: 1 } to ${report.recommended.join(", ")}. See docs/data/copies.md.`;
  return [report.recommended.length === 0 ? summary : { ...summary, remedy }, ...findings];
}
