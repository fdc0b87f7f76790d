/** Builds the authorization policy from the options of a master or agent. */
import type { Policy } from "../../core/authorization/policy.ts";
import { readAcls } from "../../core/authorization/read-acls.ts";
import { readTaskPrivileges } from "../../core/authorization/task-privileges.ts";
import { loadJsonOption } from "../daemons/json-option.ts";
import { watchFiles, type ReloadContext } from "../daemons/watch-files.ts";

export interface PolicyOptions {
  readonly acls?: string | undefined;
  readonly taskPrivileges?: string | undefined;
  readonly trustedFrameworks?: readonly string[];
  readonly operatorExec?: boolean;
  readonly publicLeader?: boolean;
}

/** The policy's ACLs and task privileges are reloaded when their files change. Rejects with `ConfigError` if they are invalid. */
export async function loadPolicy(options: PolicyOptions, reloadContext: ReloadContext): Promise<Policy> {
  const { acls, taskPrivileges, publicLeader: isLeaderPublic } = options;
  const policy: Policy = {
    isLeaderPublic,
    ...(options.operatorExec === false && { operatorExec: false }),
  };
  const trusted = (options.trustedFrameworks ?? []).map((pair) => pair.split("=").map((part) => part.trim()));
  if (trusted.length > 0) Object.assign(policy, { trustedFrameworks: new Map(trusted.map(([name, principal = name]) => [name, principal])) });
  const reloaded = async <K extends keyof Policy>(key: K, what: string, read: () => Promise<Policy[K]>): Promise<void> =>
    void Object.defineProperty(policy, key, { enumerable: true, get: await watchFiles({ what, read }, reloadContext) });
  if (acls !== undefined && acls !== "none") await reloaded("acls", "the ACLs", () => loadJsonOption("acls", acls, readAcls));
  if (taskPrivileges !== undefined) {
    await reloaded("taskPrivileges", "the task privileges", () => loadJsonOption("task-privileges", taskPrivileges, readTaskPrivileges));
  }
  return policy;
}
