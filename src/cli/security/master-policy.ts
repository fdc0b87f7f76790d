/** Completes a master's policy with the restrictions in the registry (1.11). An option that is set takes precedence. */
import type { Acls } from "../../core/authorization/acls.ts";
import type { Policy } from "../../core/authorization/policy.ts";
import { readStoredAcls, storedPolicy } from "../../core/authorization/shared-policy.ts";
import type { MetaRecord, SharedPolicy } from "../../wire/gen/mesarch/v1/registry.ts";
import type { MasterConfig } from "../config/master-options.ts";
import type { ReloadContext } from "../daemons/watch-files.ts";
import { loadPolicy } from "./load-policy.ts";

/** Returns undefined until the master has read the registry. */
export type ReadMeta = () => MetaRecord | undefined;

export async function loadMasterPolicy(config: MasterConfig, readMeta: ReadMeta, reloadContext: ReloadContext): Promise<Policy> {
  const stored = (): SharedPolicy | undefined => {
    const meta = readMeta();
    return meta && storedPolicy(meta);
  };
  const policy = Object.assign(await loadPolicy(config, reloadContext), { isShared: true });
  const derive = <K extends keyof Policy>(key: K, get: () => Policy[K]): void => void Object.defineProperty(policy, key, { enumerable: true, get });

  derive("separatesUsers", () => config.separateUsers ?? stored()?.separatesUsers);
  derive("requiresMemoryLimit", () => config.requireMemoryLimit ?? stored()?.requiresMemoryLimit);
  derive("rootSubmissions", () => config.rootSubmissions ?? stored()?.forbidsRoot !== true);
  if (config.acls === undefined) {
    const parse = aclParser(reloadContext.log);
    derive("acls", () => parse(stored()?.acls));
  }
  return policy;
}

/** Returns the same object until the text changes, because callers detect a change of the ACLs by identity. */
function aclParser(log: ReloadContext["log"]): (text: string | undefined) => Acls | undefined {
  let [lastText, acls]: [string?, Acls?] = [];
  return (text) => {
    const isNew = text !== lastText;
    // Equal strings compare fastest when they are the same one.
    lastText = text;
    if (!isNew) return acls;
    acls = text === undefined ? undefined : readStoredAcls(text);
    if (acls !== undefined)
      log.warn("this master has no --acls, so it applies those of the last leader: give it the file, or remove them with --acls none");
    return acls;
  };
}

/** Returns the configuration with the values that are in effect, as `/flags` reports them. */
export function effectiveConfig(config: MasterConfig, policy: Policy): MasterConfig {
  const { separatesUsers: separateUsers, requiresMemoryLimit: requireMemoryLimit = false, rootSubmissions } = policy;
  const acls = policy.acls && (config.acls ?? "those of the last leader");
  return { ...config, acls, separateUsers, requireMemoryLimit, rootSubmissions };
}
