/** The restrictions that the leader stores in the registry, so that they also hold on a master whose options lack them (1.11). */
import { memoized } from "../../util/base/memoized.ts";
import type { MetaRecord, SharedPolicy } from "../../wire/gen/mesarch/v1/registry.ts";
import { utf8Bound } from "../model/access/revocations.ts";
import { type AclName, aclObjects, type Acls, type Entity } from "./acls.ts";
import type { Policy } from "./policy.ts";
import { readAcls } from "./read-acls.ts";

/** The ACLs are part of the row that each leadership rewrites. This allows about 700 entries. */
const MAX_ACL_BYTES = 64 * 1024;
/** Stands in for ACLs that cannot be stored or read, so that a master without its own file allows nothing more than they do. */
const DENY_ALL: Acls = Object.freeze({ permissive: false, entries: {} });

/** Releases up to 0.9.0 stored only whether users are separate. */
export function storedPolicy({ policy, authorities }: MetaRecord): SharedPolicy {
  return policy ?? { forbidsRoot: false, requiresMemoryLimit: false, separatesUsers: authorities?.separatesUsers === true };
}

export function toSharedPolicy({ acls, rootSubmissions, requiresMemoryLimit, separatesUsers }: Policy): SharedPolicy {
  return {
    ...(acls && { acls: storedText(acls) }),
    forbidsRoot: rootSubmissions === false,
    requiresMemoryLimit: requiresMemoryLimit === true,
    separatesUsers: separatesUsers === true,
  };
}

export function readStoredAcls(text: string): Acls {
  try {
    const acls = readAcls(JSON.parse(text));
    return acls.ok ? acls.value : DENY_ALL;
  } catch {
    return DENY_ALL;
  }
}

const storedText = memoized((acls: Acls): string => {
  const text = aclsText(acls);
  return utf8Bound(text) <= MAX_ACL_BYTES ? text : aclsText(DENY_ALL);
});

/** The inverse of `readAcls`. */
function aclsText({ permissive, entries }: Acls): string {
  const lists = Object.entries(entries).map(([name, list]) => {
    const [member] = aclObjects[name as AclName];
    return [name, list.map(({ principals, objects }) => ({ principals: entityJson(principals), [member]: entityJson(objects) }))] as const;
  });
  return JSON.stringify({ permissive, ...Object.fromEntries(lists) });
}

function entityJson(entity: Entity): object {
  return entity.type === "some" ? { values: entity.values } : { type: entity.type.toUpperCase() };
}
