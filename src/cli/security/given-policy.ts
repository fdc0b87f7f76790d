/** Builds the authorization policy from the options of a master or agent. */
import type { Policy } from "../../core/authorization/policy.ts";
import { readAcls } from "../../core/authorization/read-acls.ts";
import { readTaskPrivileges } from "../../core/authorization/task-privileges.ts";
import { givenJson } from "../daemons/given-json.ts";
import { readAgain, type Reader } from "../daemons/read-again.ts";

export interface GivenPolicy {
  readonly acls?: string | undefined;
  readonly taskPrivileges?: string | undefined;
  readonly requireMemoryLimit?: boolean;
  readonly rootSubmissions?: boolean;
  readonly publicLeader?: boolean;
}

/** The policy's ACLs and task privileges are reloaded when their files change. Rejects with `ConfigError` if they are invalid. */
export async function givenPolicy(options: GivenPolicy, reloadContext: Reader): Promise<Policy> {
  const { acls, taskPrivileges, rootSubmissions = true, publicLeader: isLeaderPublic, requireMemoryLimit } = options;
  const policy: Policy = { rootSubmissions, isLeaderPublic, ...(requireMemoryLimit === true && { requiresMemoryLimit: true }) };
  const reloaded = async <K extends keyof Policy>(key: K, what: string, read: () => Promise<Policy[K]>): Promise<void> =>
    void Object.defineProperty(policy, key, { enumerable: true, get: await readAgain({ what, read }, reloadContext) });
  if (acls !== undefined) await reloaded("acls", "the ACLs", () => givenJson("acls", acls, readAcls));
  if (taskPrivileges !== undefined) {
    await reloaded("taskPrivileges", "the task privileges", () => givenJson("task-privileges", taskPrivileges, readTaskPrivileges));
  }
  return policy;
}
