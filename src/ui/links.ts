/** The URL of every page. The paths of Mesos, such as /tasks, are taken, so all pages are below /ui. */

export const ROOT = "/ui";

type Query = Readonly<Record<string, string>>;

/** Returns the URL of a page. Each segment is encoded, so any text is safe in it. */
export function pageUrl(segments: readonly string[], query: Query = {}): string {
  const search = new URLSearchParams(query).toString();
  const path = segments.map((segment) => encodeURIComponent(segment.toWellFormed())).join("/");
  return `${ROOT}/${path}${search === "" ? "" : `?${search}`}`;
}

export const links = {
  overview: (): string => pageUrl([]),
  service: (id: string): string => pageUrl(["services", ...id.split("/").slice(1)]),
  job: (name: string): string => pageUrl(["cron", name]),
  agents: (query?: Query): string => pageUrl(["agents"], query),
  agent: (id: string): string => pageUrl(["agents", id]),
  frameworks: (query?: Query): string => pageUrl(["frameworks"], query),
  framework: (id: string, query?: Query): string => pageUrl(["frameworks", id], query),
  tasks: (query?: Query): string => pageUrl(["tasks"], query),
  task: (launchId: string, query?: Query): string => pageUrl(["tasks", launchId], query),
  roles: (query?: Query): string => pageUrl(["roles"], query),
  leadership: (query?: Query): string => pageUrl(["leadership"], query),
} as const;
