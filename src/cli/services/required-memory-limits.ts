/** Gives the services of a Compose project a memory limit if the cluster may require one. */
import type { App } from "../../frameworks/services/definitions/app.ts";
import { earlierMemoryLimit } from "../compose/resources.ts";
import type { Translation } from "../compose/translate.ts";

/**
 * The caller's own rights do not matter, because a service is launched with those of its owner.
 */
export function withRequiredMemoryLimits(translation: Translation, isRequired: boolean | undefined): Translation {
  if (isRequired !== true) return translation;
  const limits = new Map(
    (translation.group.apps as readonly Partial<App>[])
      .filter(({ resourceLimits }) => resourceLimits?.mem === "unlimited")
      .map(({ id, mem = 0 }) => [id, earlierMemoryLimit(mem)]),
  );
  const apps = translation.group.apps.map((app) => {
    const { id, resourceLimits } = app as Partial<App>;
    return limits.has(id) ? { ...app, resourceLimits: { ...resourceLimits, mem: limits.get(id) } } : app;
  });
  const warnings = Array.from(
    Map.groupBy(limits.keys(), (id) => limits.get(id)),
    ([limit, ids]) =>
      `${ids.join(", ")}: an instance is killed beyond ${limit} MiB, because this cluster requires a memory limit. To choose another limit, set mem_limit.`,
  );
  return { ...translation, group: { ...translation.group, apps }, warnings: [...translation.warnings, ...warnings] };
}
