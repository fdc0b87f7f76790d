/** Turns the list of problems into findings of `mesarch doctor`. */
import { traitsOf } from "../../core/model/problems/conditions.ts";
import { describeProblem, type Problem } from "../../core/model/problems/problem.ts";
import type { ProblemList } from "../../core/model/problems/workloads.ts";
import { type Finding, warning } from "./finding.ts";

export function problemFinding(problem: Problem): Finding {
  const { code, kind, subject, severity, isExpected, remedy, commands, runOn } = problem;
  const [{ check }, status] = [traitsOf(problem), isExpected === true ? "warning" : severity];
  return {
    check,
    status,
    message: describeProblem(problem),
    remedy,
    ...(commands.length > 0 && { commands, runOn }),
    problem: { code, kind, subject },
  };
}

/** Cron shares some conditions with the services framework, such as that it does not answer. */
export function workloadFindings(check: "services" | "jobs", { problems, omitted }: ProblemList): Finding[] {
  const findings = problems.map(problemFinding).map((finding) => (finding.check === "services" ? { ...finding, check } : finding));
  return omitted === 0 ? findings : [...findings, warning(check, `further problems: ${omitted}`, "Correct the listed ones first.")];
}
