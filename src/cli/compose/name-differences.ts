/** Reports the names that resolve differently than in Docker, for the projects that have such names. */
import type { Draft } from "./draft.ts";
import { groupsOf } from "./network-groups.ts";

/** Call this after the services have been translated. */
export function reportNameDifferences(drafts: readonly Draft[]): void {
  const networked = drafts.filter(({ network }) => network === "project");
  const shared = Map.groupBy(
    networked.flatMap((holder) => Array.from(holder.aliases, ([alias, groups]) => ({ holder, alias, groups: groups ?? groupsOf(holder) }))),
    ({ alias }) => alias,
  );
  const clients = networked.filter((draft) => groupsOf(draft).length > 1 && draft.fields["stableAddresses"] === true);
  for (const [alias, entries] of shared) {
    if (entries.length === 1) continue;
    // A service's own aliases and links come first.
    for (const client of clients.filter((each) => !each.links.has(alias) && !hasAlias(each, alias))) {
      const byNetwork = groupsOf(client).map((group) => entries.filter(({ groups }) => groups.includes(group)).map(({ holder }) => holder.name));
      const all = new Set(byNetwork.flat());
      if (byNetwork.every(({ length }) => length === 0 || length === all.size)) continue;
      const message = `the name ${alias} leads to all of ${[...all].join(", ")}, while Docker answers from only one of these networks`;
      client.project.report.warn(client.keys.require("networks"), message, "Use the name of the service that you mean.");
    }
  }
  if (networked.length === 0) return;
  for (const { notes } of drafts.filter(({ network }) => network === "host")) {
    notes.push("unlike in Docker, the other services resolve its name, to its host. Rename it if they mean another server by that name");
  }
}

/** An alias without networks comes from another service's link. */
function hasAlias({ aliases }: Draft, alias: string): boolean {
  return aliases.has(alias) && aliases.get(alias)?.length !== 0;
}
