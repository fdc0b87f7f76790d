/** The warnings of `apply` about services that do not wait for the verdict on a canary. */
import type { Owner } from "../../../../sdk/index.ts";
import type { Queries } from "../../machine/views/queries.ts";
import type { ServiceChange } from "../../views.ts";

const MAX_WARNINGS = 20;

/** `creator` owns the services that the changes create. */
export function earlyDependentWarnings(queries: Pick<Queries, "definition">, changes: readonly ServiceChange[], creator: Owner): string[] {
  const byId = new Map(changes.map((change) => [change.id, change]));
  const warnings = changes.values().flatMap(({ id, action, owner = creator, after }) => {
    const hasCanary = (dependency: string): boolean => {
      const change = byId.get(dependency);
      if (change !== undefined) return change.after?.canary !== undefined && (action !== "none" || change.action !== "none");
      // The caller may not be allowed to see the services of other owners.
      const stored = queries.definition(dependency);
      return action !== "none" && stored?.app.canary !== undefined && stored.owner.principal === owner.principal;
    };
    const early = (after?.awaitOnlyStartOf ?? []).filter((dependency) => after!.dependencies.includes(dependency) && hasCanary(dependency));
    return early.map(
      (dependency) =>
        `${id} waits only for the start of ${dependency}, and not for the verdict on its canary. ` +
        "To wait for that, give its depends_on the condition service_healthy, or remove the entry of awaitOnlyStartOf.",
    );
  });
  return [...warnings.take(MAX_WARNINGS)];
}
