/** Decides which names of a table each service with `dockerNames` resolves (22.11). */
import type { NameScopes } from "../../../../../core/model/network/group-table.ts";
import type { App } from "../../../definitions/app.ts";
import { type Audience, audienceOf, isInAudience } from "../../../definitions/audience.ts";
import { networkGroupsOf } from "../../../definitions/isolation.ts";

export interface ScopedName {
  readonly name: string;
  /** Set if other services may have the name too. */
  readonly address?: string;
  readonly audience: Audience;
}

interface Named {
  readonly address: string;
  /** Undefined for a service that a restore has lost. */
  readonly app: App | undefined;
}

/** Returns undefined if all services resolve the same, as in a project with one network. */
export function nameScopes(members: readonly Named[], names: readonly ScopedName[]): NameScopes | undefined {
  const apps = members.flatMap(({ app }) => (app?.dockerNames === true ? [app] : []));
  const byGroup = Map.groupBy(apps.flatMap(networkGroupsOf), (group) => group);
  const numbers = new Map(Array.from(byGroup.keys(), (group, number) => [group, number]));
  const numbered = (groups: readonly string[]): number[] => groups.flatMap((group) => numbers.get(group) ?? []);
  const limits = names.flatMap(({ name, address, audience }) =>
    audience === undefined || audience.some((group) => byGroup.get(group)?.length === apps.length)
      ? []
      : [{ name, address, groups: numbered(audience) }],
  );
  const byId = new Map(members.map((member) => [member.app?.id, member]));
  const clients = apps.map((app) => {
    const links = Object.entries(app.links ?? {}).flatMap(([name, id]) => {
      const target = byId.get(id);
      return target !== undefined && isInAudience(app, audienceOf(target.app)) ? [{ name, address: target.address }] : [];
    });
    return { service: app.id, groups: numbered(networkGroupsOf(app)), links };
  });
  return clients.some(({ links }) => limits.length + links.length > 0) ? { clients, limits } : undefined;
}
