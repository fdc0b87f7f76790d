/** Validates the policies of the services framework, and keeps the last one of each run across restarts of the agent (25.5). */
import { readFile, rm } from "node:fs/promises";
import type { Subject } from "../../../core/interfaces/network-subjects.ts";
import { identityOf, MAX_GROUPS, MAX_PEERS, type NetworkIdentity, type NetworkPolicy } from "../../../core/model/network/network-policy.ts";
import { MesarchError } from "../../../util/base/errors.ts";
import { replaceFile } from "../../../util/files/replace-file.ts";

const MAX_REVISION_LENGTH = 256;

export interface ReceivedPolicies {
  readonly revision: string;
  /** By task id. Undefined if they are unchanged. */
  readonly policies: ReadonlyMap<string, NetworkPolicy> | undefined;
}

/** Throws `invalid` unless the response has a revision. An invalid entry is dropped, so that it does not block the others. */
export function parsePolicies(response: unknown): ReceivedPolicies {
  const { revision, policies } = fieldsOf(response);
  if (typeof revision !== "string" || revision.length > MAX_REVISION_LENGTH) {
    throw new MesarchError("invalid", "the services framework sent invalid network policies");
  }
  return { revision, policies: Array.isArray(policies) ? new Map(policies.flatMap(parseEntry)) : undefined };
}

function parseEntry(entry: unknown): [string, NetworkPolicy][] {
  const { taskIds, policy: fields } = fieldsOf(entry);
  const { identity: own, peers, admitsAll, isInternal } = fieldsOf(fields);
  const [identity] = parseIdentity(own);
  if (!isStringList(taskIds) || identity === undefined || identity.groups.length === 0 || !Array.isArray(peers)) return [];
  const flags = { ...(admitsAll === true && ({ admitsAll } as const)), ...(isInternal === true && ({ isInternal } as const)) };
  const policy = { identity, peers: peers.slice(0, MAX_PEERS).flatMap(parseIdentity), ...flags };
  return taskIds.map((taskId) => [taskId, policy]);
}

function parseIdentity(value: unknown): NetworkIdentity[] {
  const { owner, groups } = fieldsOf(value);
  return typeof owner === "string" && isStringList(groups) && groups.length <= MAX_GROUPS ? [identityOf(owner, groups)] : [];
}

function isStringList(value: unknown): value is string[] {
  return Array.isArray(value) && value.every((item) => typeof item === "string");
}

function fieldsOf(value: unknown): Record<string, unknown> {
  return typeof value === "object" && value !== null ? (value as Record<string, unknown>) : {};
}

export class RunPolicies {
  /** The framework's last list, by task id. */
  listed: ReadonlyMap<string, NetworkPolicy> = new Map();
  readonly #file: string;
  /** By run id. */
  #kept: ReadonlyMap<string, NetworkPolicy>;
  #isStored = true;

  private constructor(file: string, kept: ReadonlyMap<string, NetworkPolicy>) {
    this.#file = file;
    this.#kept = kept;
  }

  /** An unreadable file counts as none, because the framework sends the policies again. */
  static async open(file: string): Promise<RunPolicies> {
    const read = async (): Promise<Map<string, NetworkPolicy>> =>
      new Map((JSON.parse(await readFile(file, "utf8")) as unknown[]).flatMap(parseEntry));
    return new RunPolicies(file, await read().catch(() => new Map()));
  }

  /** Returns undefined if the framework has never listed the run. */
  of(runId: string, { taskIds, policy: { identity } }: Subject): NetworkPolicy | undefined {
    const listed = taskIds.map((taskId) => this.listed.get(taskId)).find((policy) => policy?.identity.owner === identity.owner);
    return listed ?? this.#kept.get(runId);
  }

  /** Stores these policies by run id, and forgets all others. Never rejects: a full disk must not stop the rules, and the next call retries. */
  async keep(policies: ReadonlyMap<string, NetworkPolicy>): Promise<void> {
    const isUnchanged = policies.size === this.#kept.size && policies.entries().every(([runId, policy]) => this.#kept.get(runId) === policy);
    if (isUnchanged && this.#isStored) return;
    this.#kept = policies;
    const entries = Array.from(
      Map.groupBy(policies.keys(), (runId) => policies.get(runId)),
      ([policy, taskIds]) => ({ taskIds, policy }),
    );
    // A power loss ends the containers, so the file need not survive one.
    const written = entries.length === 0 ? rm(this.#file, { force: true }) : replaceFile(this.#file, JSON.stringify(entries), { mode: 0o600 });
    this.#isStored = await written.then(
      () => true,
      () => false,
    );
  }
}
