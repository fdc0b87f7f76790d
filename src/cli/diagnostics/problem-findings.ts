/** Turns the list of problems into findings of `mesarch doctor`. */
import { isHistoryProblem } from "../../core/model/problems/chores.ts";
import { describeProblem, type Problem, VOLUME_KINDS } from "../../core/model/problems/problem.ts";
import { STALLS_SUBJECT } from "../../core/model/problems/stalls.ts";
import type { ProblemList } from "../../core/model/problems/workloads.ts";
import { type Check, type Finding, warning } from "./finding.ts";
import { FAILING_RUNTIME_OCCURRENCE } from "../../core/model/problems/hosts.ts";

export function clusterFinding(problem: Problem): Finding {
  if (problem.kind === "cluster" && problem.subject === "libmesos") return findingOf(problem, "clients");
  if (problem.kind === "cluster" && problem.subject === STALLS_SUBJECT) return findingOf(problem, "stalls");
  if (isHistoryProblem(problem)) return findingOf(problem, "etcd-history");
  if (problem.kind === "host" && problem.occurrence === FAILING_RUNTIME_OCCURRENCE) return findingOf(problem, "containers");
  if (problem.kind === "link") return findingOf(problem, problem.isMinor === true ? "firewall" : "links");
  return findingOf(problem, problem.kind === "host" ? "agents" : problem.kind === "disk" ? "disk-space" : "cluster");
}

export function workloadFindings(check: "services" | "jobs", { problems, omitted }: ProblemList): Finding[] {
  const checkOf = ({ kind }: Problem): Check => (VOLUME_KINDS.has(kind) ? "volumes" : kind === "restore" ? kind : check);
  const findings = problems.map((problem) => findingOf(problem, checkOf(problem)));
  return omitted === 0 ? findings : [...findings, warning(check, `further problems: ${omitted}`, "Correct the listed ones first.")];
}

function findingOf(problem: Problem, check: Check): Finding {
  const { kind, subject, severity, isExpected, remedy, commands, runOn } = problem;
  const status = isExpected === true ? "warning" : severity;
  return { check, status, message: describeProblem(problem), remedy, ...(commands.length > 0 && { commands, runOn }), problem: { kind, subject } };
}
