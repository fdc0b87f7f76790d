/** Reads the fields that decide the short names of a service, and those that it resolves. */
import type { Field, Fields } from "../../common/documents/field.ts";
import { readGroupName } from "../../common/network-groups.ts";
import { MAX_GROUPS } from "../../../core/model/network/network-policy.ts";
import type { App } from "./app.ts";
import { parentOf, readAlias, readAliases, readId } from "./ids.ts";
import { limits } from "./limits.ts";

type Names = Pick<App, "aliases" | "aliasGroups" | "links" | "dockerNames">;

export function readNames(fields: Fields, id: string): Names {
  const aliases = readAliases(fields.nonEmpty("aliases"));
  const dockerNames = fields.get("dockerNames")?.boolean() || undefined;
  const readGroups = (field: Field, alias: string): string[] => {
    if (aliases?.includes(alias) !== true) field.warn("has no effect", "List the name in aliases too.");
    return [...new Set(field.list(MAX_GROUPS).map(readGroupName))].sort();
  };
  const readTarget = (field: Field): string => {
    const target = readId(field, parentOf(id));
    return parentOf(target) === parentOf(id) ? target : field.refuse("is in another group", "Use that service's full name instead of a link.");
  };
  return {
    aliases,
    aliasGroups: readByAlias(fields.nonEmpty("aliasGroups"), limits.aliases, readGroups),
    links: readByAlias(fields.nonEmpty("links"), limits.dependencies, readTarget),
    dockerNames,
  };
}

function readByAlias<T>(field: Field | undefined, max: number, read: (value: Field, alias: string) => T): Record<string, T> | undefined {
  const entries = field?.entries(max).map(([key, value]): [string, T] => {
    const alias = readAlias(value, key);
    return [alias, read(value, alias)];
  });
  return entries && Object.fromEntries(entries);
}
