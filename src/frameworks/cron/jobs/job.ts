/** A job's definition: Chronos' fields and a few more, normalized. As JSON it is a valid job file. */
import type { Priority } from "../../../sdk/index.ts";
import type { Constraint } from "../../common/constraints.ts";
import type { AccessRequest } from "../../common/service-access.ts";
import type { Artifact } from "../../common/task-parts.ts";
import { meanLengthMs, parsePeriod } from "../schedules/interval.ts";

export const OVERLAP_POLICIES = ["skip", "queue", "replace", "allow"] as const;
export const CATCH_UP_POLICIES = ["none", "latest", "all"] as const;

export interface KeyValue {
  readonly key: string;
  readonly value: string;
}

export interface Network {
  readonly name: string;
  readonly labels: readonly KeyValue[];
  readonly portMappings: readonly { readonly hostPort: number; readonly containerPort: number; readonly protocol: string }[];
}

/** A `secret` is the name of one that the job's owner has stored in the services framework. */
export interface Volume {
  readonly containerPath: string;
  readonly hostPath?: string | undefined;
  readonly secret?: string | undefined;
  readonly mode: "RO" | "RW";
}

/** It has either a `value` or a `secret`. */
export interface Variable {
  readonly name: string;
  readonly value?: string;
  readonly secret?: string;
}

export interface Container {
  readonly type: "DOCKER" | "MESOS";
  readonly image?: string | undefined;
  readonly network: "HOST" | "BRIDGE" | "USER" | "NONE";
  readonly networkInfos: readonly Network[];
  readonly forcePullImage: boolean;
  readonly volumes: readonly Volume[];
  readonly parameters: readonly KeyValue[];
}

/** Optional fields are absent when they have their default, which keeps 10,000 definitions small. */
export interface JobSpec {
  readonly name: string;
  readonly command: string;
  readonly shell: boolean;
  readonly arguments?: readonly string[] | undefined;
  readonly environmentVariables?: readonly Variable[] | undefined;
  /** The absolute id of the group of services whose short names the task resolves. */
  readonly serviceGroup?: string | undefined;
  /** The groups of its container on an isolated network. Absent: those of the services in `serviceGroup`, or else `/`. */
  readonly networkGroups?: readonly string[] | undefined;
  readonly fetch?: readonly Artifact[] | undefined;
  readonly container?: Container | undefined;
  readonly runAsUser?: string | undefined;
  readonly role?: string | undefined;
  readonly cpus: number;
  readonly mem: number;
  readonly disk: number;
  readonly gpus?: number | undefined;
  readonly constraints?: readonly (readonly [field: string, operator: Constraint["operator"], value: string])[] | undefined;
  /** Absent: the priority of the role. */
  readonly priority?: Priority | undefined;
  /** Whether `cpus` are taken from revocable resources. */
  readonly revocableCpus?: true | undefined;
  /** Orders the owner's waiting runs. It is unrelated to `priority`. */
  readonly highPriority?: true | undefined;

  /** A job has a schedule, or parents, or neither. */
  readonly schedule?: string | undefined;
  readonly scheduleTimeZone?: string | undefined;
  readonly parents?: readonly string[] | undefined;
  readonly overlap: (typeof OVERLAP_POLICIES)[number];
  readonly catchUp: (typeof CATCH_UP_POLICIES)[number];
  /** An ISO 8601 duration: a run that is not launched within it is missed. */
  readonly epsilon?: string | undefined;
  readonly retries: number;
  /** In seconds, like `maxCompletionTime`. */
  readonly retryDelay: number;
  readonly retryUnknown?: true | undefined;
  readonly maxCompletionTime?: number | undefined;
  /** A failed run counts as a success for dependent jobs. */
  readonly softError?: true | undefined;
  readonly historyLimit: number;

  /** A mail address. It is unrelated to the principal that owns the job. */
  readonly owner?: string | undefined;
  readonly ownerName?: string | undefined;
  readonly description?: string | undefined;
  readonly dataProcessingJobType?: true | undefined;
}

/** These bounds keep each stored record, each task and the work of each step small. */
export const limits = {
  /** A task's id has the job's name and about 50 more characters, and must be a file name. */
  nameLength: 180,
  definitionBytes: 64 * 1024,
  /** Applies separately to variables, arguments and Docker parameters. */
  entries: 512,
  artifacts: 64,
  volumes: 32,
  networks: 8,
  ports: 32,
  parents: 32,
  retries: 100,
  /** A job and its history must fit one atomic write of the store. */
  history: 50,
  /** A year. */
  seconds: 365 * 86_400,
} as const;

export function roleOf({ role = "*" }: JobSpec): string {
  return role;
}

/** How late a run may be launched. An epsilon of less than a second would make every run miss it. */
export function epsilonMsOf({ epsilon, catchUp }: JobSpec): number {
  if (epsilon === undefined) return catchUp === "none" ? 60_000 : Infinity;
  return Math.max(1_000, meanLengthMs(parsePeriod(epsilon)!));
}

/** Returns a name for each use of a secret. */
export function secretsOf({ environmentVariables = [], container }: JobSpec): string[] {
  return [...environmentVariables, ...(container?.volumes ?? [])].flatMap(({ secret }) => secret ?? []);
}

/** Returns undefined for a job that needs nothing from the services framework. */
export function accessRequestOf(spec: JobSpec, owner: string): AccessRequest | undefined {
  const secrets = secretsOf(spec);
  const { serviceGroup: group, networkGroups } = spec;
  // Services admit a single group without being told of the job.
  if (secrets.length === 0 && group === undefined && (networkGroups?.length ?? 0) < 2) return undefined;
  return { owner, secrets, group, ...(networkGroups && { networkGroups }) };
}
