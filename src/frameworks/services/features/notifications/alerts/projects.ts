/**
 * Attributes failures within a project to a lost host (27.2). Few definitions declare every dependency: if /shop/db is down on a lost host
 * and /shop/web fails soon afterwards, that host is the probable cause. A project is a group other than the root, with one owner.
 */
import { parentOf, ROOT } from "../../../definitions/ids.ts";
import type { Incidents } from "./incident.ts";
import { type Findings, keyOf, type Problem } from "./problem.ts";

/** A failure that begins later than this after the host's notification is a problem of its own. */
const WINDOW_MS = 10 * 60_000;
const MAX_HOSTS = 20;

/**
 * Adds to each problem of a service the hosts for which other services of its project wait.
 *
 * @param now milliseconds since 1970.
 */
export async function addProjectHosts(findings: Findings, incidents: Incidents, now: number, pace: () => unknown): Promise<void> {
  const hostsByProject = new Map<string | undefined, Set<string>>();
  for (const problem of findings.problems.values()) {
    const project = projectOf(problem);
    for (const host of project === undefined ? [] : (problem.hosts ?? [])) {
      const hosts = hostsByProject.get(project) ?? new Set();
      if (findings.hosts.has(host) && hosts.size < MAX_HOSTS) hostsByProject.set(project, hosts.add(host));
    }
    await pace();
  }
  for (const problem of findings.problems.values()) {
    const mayExplain = (host: string): boolean => {
      const hostKey = keyOf("host", host);
      return incidents.get(problem.key)?.cause === hostKey || now - (incidents.get(hostKey)?.announcedAt ?? now) < WINDOW_MS;
    };
    const hosts = [...(hostsByProject.get(projectOf(problem)) ?? [])].filter(mayExplain);
    if (hosts.length > 0) findings.problems.set(problem.key, { ...problem, hosts: [...new Set([...(problem.hosts ?? []), ...hosts])] });
    await pace();
  }
}

function projectOf({ kind, subject, owner = "" }: Problem): string | undefined {
  return kind !== "service" || parentOf(subject) === ROOT ? undefined : `${parentOf(subject)} ${owner}`;
}
