/** The normalized definition of a service, which Marathon calls an app. It is plain JSON data with all defaults filled in. */
import type { FileAccess } from "../../../core/model/containers/docker-annotations.ts";
import type { DockerCheckSettings } from "../../../core/model/containers/docker-health.ts";
import type { LoopbackPort } from "../../../core/model/containers/loopback-ports.ts";
import type { Priority } from "../../../sdk/index.ts";
import type { Constraint } from "../../common/constraints.ts";
import type { Artifact } from "../../common/task-parts.ts";
import type { Autoscale } from "./autoscale.ts";
import type { Route } from "./routes.ts";
import type { Template } from "./templates.ts";
import type { Durability } from "./durability.ts";

export type Labels = Readonly<Record<string, string>>;

export interface App {
  /** An absolute path, such as `/shop/web`. */
  readonly id: string;
  readonly instances: number;
  readonly cmd?: string | undefined;
  readonly args?: readonly string[] | undefined;
  readonly user?: string | undefined;
  readonly tty: boolean;
  /** A `secret` is a key of `secrets`. */
  readonly env: Readonly<Record<string, string | { readonly secret: string }>>;
  /** A `source` is the name of a secret that the service's owner has stored. */
  readonly secrets: Readonly<Record<string, { readonly source: string }>>;
  readonly labels: Labels;
  readonly fetch: readonly Artifact[];
  readonly cpus: number;
  readonly mem: number;
  readonly disk: number;
  readonly gpus: number;
  readonly resourceLimits?: { readonly cpus?: Limit | undefined; readonly mem?: Limit | undefined } | undefined;
  readonly role?: string | undefined;
  readonly acceptedResourceRoles?: readonly string[] | undefined;
  readonly constraints: readonly Constraint[];
  readonly container?: Container | undefined;
  readonly networks: readonly Network[];
  /** Marathon's port definitions on the host's network, and its port mappings on any other. */
  readonly ports: readonly Port[];
  readonly healthChecks: readonly HealthCheck[];
  readonly readinessChecks: readonly ReadinessCheck[];
  /** The service's name and routes lead only to the instance that passes it. Marathon has no such check. */
  readonly primaryCheck?: PrimaryCheck | undefined;
  /** Absolute ids of services and groups. */
  readonly dependencies: readonly string[];
  /** The services among `dependencies` that need only run, and not be ready. */
  readonly awaitOnlyStartOf?: readonly string[] | undefined;
  readonly upgradeStrategy: UpgradeStrategy;
  readonly backoffSeconds: number;
  readonly backoffFactor: number;
  readonly maxLaunchDelaySeconds: number;
  readonly killSelection: "YOUNGEST_FIRST" | "OLDEST_FIRST";
  readonly unreachableStrategy: "disabled" | UnreachableStrategy;
  readonly taskKillGracePeriodSeconds?: number | undefined;
  /** Marathon has none of these five. Without `startOrder`, instances start in parallel. */
  readonly templates?: readonly Template[] | undefined;
  readonly startOrder?: "SEQUENTIAL" | undefined;
  /** An instance copies its data from its peers, so it may serve clients on the replacement of a lost volume. */
  readonly refillsVolumes?: true | undefined;
  readonly durability?: Durability | undefined;
  /** How long a new instance must stay ready before it counts in an update. */
  readonly minReadySeconds?: number | undefined;
  /** Instances prefer different zones and hosts unless this is set. The default is not stored, so older definitions stay equal. */
  readonly spread?: false | undefined;
  /** Running instances are moved for a better spread unless this is set. The default is not stored. */
  readonly rebalance?: false | undefined;
  /** Decides what an instance with writable host paths does if its host is lost or drained; see machine/rules/homes.ts. */
  readonly hostPathPolicy?: "auto" | "wait" | "replace" | undefined;
  /** Absent: the priority of the role. */
  readonly priority?: Priority | undefined;
  /** One instance runs on each agent that meets the constraints. `instances` is then 1, or 0 while the service is suspended. */
  readonly everyHost?: true | undefined;
  /** The framework then chooses `instances`, unless that is 0. */
  readonly autoscale?: Autoscale | undefined;
  /** If this is set, even to an empty list, the labels publish nothing. */
  readonly routes?: readonly Route[] | undefined;
  /** The routes that the labels of marathon-lb got when the definition was applied. Definitions from older releases have none. */
  readonly labelRoutes?: readonly Route[] | undefined;
  readonly files?: readonly MountedFile[] | undefined;
  /** Further short names in the service's group. */
  readonly aliases?: readonly string[] | undefined;
  /** Services with `dockerNames` resolve such an alias only if they are in one of its network groups. */
  readonly aliasGroups?: Readonly<Record<string, readonly string[]>> | undefined;
  /** With `dockerNames`: short names that only this service resolves, each with the id of a service in its group. */
  readonly links?: Readonly<Record<string, string>> | undefined;
  /** An instance keeps its host name. With `stableAddresses`, it resolves only the short names of its network groups. */
  readonly dockerNames?: true | undefined;
  /** A container with an image may have as many open files as its agent, instead of 1,024. */
  readonly raiseOpenFileLimit?: true | undefined;
  /** Leaves out `HOST`, `PORT…` and `MARATHON_…`. Many images give the first two another meaning. */
  readonly marathonVariables?: false | undefined;
  /** The image's `HEALTHCHECK` runs, with these overrides. An own `COMMAND` check takes only the timing from it. */
  readonly imageHealthCheck?: DockerCheckSettings | false | undefined;
  /** A single instance gets a persistent volume for its image's `VOLUME`s; see image-volumes.ts. `false` declares their data disposable. */
  readonly imageVolumes?: { readonly size?: number | undefined } | false | undefined;
  /** The digest that the image's tag had when this version was applied. Every instance runs that image. */
  readonly imageDigest?: string | undefined;
  /** Its containers resolve short names to addresses that outlast instances, and have Docker's resolver at 127.0.0.11. */
  readonly stableAddresses?: true | undefined;
  /** Ports on the loopback interface of each instance's host that lead to services of its group. */
  readonly loopbackPorts?: readonly LoopbackPort[] | undefined;
  /** Only on the host's network. */
  readonly listenPorts?: readonly ListenPort[] | undefined;
  /** Release 0.9.0 or an earlier one stored it, so every source reaches the ports that its instances were not allocated. See closed-ports.ts. */
  readonly opensAllPorts?: true | undefined;
  /** The id of a service with one instance. This service runs on that instance's host, and mounts its volumes by `sharedPath`. */
  readonly volumesFrom?: string | undefined;
  /** An instance that exits with 0 stays ended until the service is changed or restarted. Absent: every instance is restarted. */
  readonly restartPolicy?: "on-failure" | undefined;
  /** On an isolated network, it exchanges packets with its owner's containers that share one of these. Absent: its project's group. */
  readonly networkGroups?: readonly string[] | undefined;
  /** Further clients that may connect on an isolated network. `"*"` stands for every container of the cluster. */
  readonly allowFrom?: readonly (AllowedClient | "*")[] | undefined;
  /** On an isolated network, its containers cannot connect to addresses outside that network. */
  readonly outbound?: false | undefined;
  readonly releaseStep?: ReleaseStep | undefined;
  /** A rollout without progress for this long fails and stops. */
  readonly progressDeadlineSeconds?: number | undefined;
  /** A rollout that fails returns to the version before it. */
  readonly autoRollback?: true | undefined;
  /** It answers with 5xx statuses on purpose, so those do not make it `degraded`. */
  readonly expectsErrors?: true | undefined;
  readonly canary?: Canary | undefined;
}

/** A new version runs on a few instances until it is promoted. */
export interface Canary {
  readonly instances: number;
  /** Without it, only a user promotes. */
  readonly seconds?: number | undefined;
  /** A fraction of the requests. */
  readonly maxErrorRate: number;
}

/** Marathon has only the fractions. Each count takes the place of one of them, except for releases 0.2.0 and 0.3.0. */
export interface UpgradeStrategy {
  readonly minimumHealthCapacity: number;
  readonly maximumOverCapacity: number;
  readonly maxUnavailable?: number | undefined;
  readonly maxSurge?: number | undefined;
}

export interface UnreachableStrategy {
  readonly inactiveAfterSeconds: number;
  readonly expungeAfterSeconds: number;
  /** Marathon lacks this field. For its default, see `silenceHoldOf`. */
  readonly replaceWhenSilent?: boolean | undefined;
}

/** A command that must succeed before a new version gets instances. Without `cmd` and `args`, see `isStep`. */
export interface ReleaseStep {
  readonly cmd?: string | undefined;
  readonly args?: readonly string[] | undefined;
  readonly timeoutSeconds?: number | undefined;
}

export type Limit = number | "unlimited";

export interface Container {
  readonly type: "DOCKER" | "MESOS";
  readonly docker?: Image | undefined;
  readonly volumes: readonly Volume[];
}

export interface Image {
  readonly image: string;
  readonly forcePullImage: boolean;
  readonly privileged: boolean;
  readonly parameters: readonly { readonly key: string; readonly value: string }[];
  readonly pullConfig?: { readonly secret: string } | undefined;
}

export type Volume = HostVolume | PersistentVolume | SecretVolume | SharedVolume | ImageVolume;

export interface HostVolume {
  readonly containerPath: string;
  /** A relative path is inside the sandbox, where it can name a persistent volume. */
  readonly hostPath: string;
  readonly mode: "RO" | "RW";
  /** An image whose files a directory of a persistent volume gets once, while it is new. */
  readonly fillFrom?: string | undefined;
}

export interface SharedVolume extends Omit<HostVolume, "hostPath"> {
  /** A persistent volume of the service in `volumesFrom`, by its container path, followed by a directory in it. */
  readonly sharedPath: string;
}

/** Shows the files of another image, read-only. */
export interface ImageVolume {
  readonly containerPath: string;
  readonly image: string;
  /** A file or directory of that image. Default: its root. */
  readonly imagePath?: string | undefined;
}

export interface PersistentVolume {
  /** A directory name in the sandbox. */
  readonly containerPath: string;
  readonly mode: "RO" | "RW";
  /** Sizes are in MiB. */
  readonly persistent: { readonly type: "root" | "path" | "mount"; readonly size: number; readonly maxSize?: number | undefined };
}

export interface SecretVolume {
  readonly containerPath: string;
  readonly secret: string;
}

/** It has one of `text`, `base64` and `secret`, which is a key of `secrets`. */
export interface MountedFile extends FileAccess {
  readonly text?: string | undefined;
  readonly base64?: string | undefined;
  readonly secret?: string | undefined;
}

export interface Network {
  readonly mode: "host" | "container/bridge" | "container";
  readonly name?: string | undefined;
  readonly labels?: Labels | undefined;
}

/** At least one field is set. */
export interface AllowedClient {
  /** Absent: the service's own owner. */
  readonly owner?: string | undefined;
  /** Absent: all groups of that owner. */
  readonly group?: string | undefined;
}

export interface Port {
  readonly name?: string | undefined;
  readonly protocol: "tcp" | "udp" | "udp,tcp";
  readonly labels: Labels;
  /** 0 takes any port of the offer. Undefined if the port exists only in the container's network. */
  readonly hostPort?: number | undefined;
  /** 0 is the same as the host port. Undefined on the host's network. */
  readonly containerPort?: number | undefined;
  /** The port on which load balancers offer the service. 0 is replaced when the definition is applied. */
  readonly servicePort: number;
  /** The host port accepts every source, also while access is restricted. It is never false, so that older definitions stay equal. */
  readonly public?: true;
}

/** A fixed port, or a range, that the program chooses itself. It is not allocated. */
export interface ListenPort {
  readonly port: number;
  readonly endPort?: number | undefined;
  readonly protocol: Port["protocol"];
  readonly public: boolean;
}

export const HEALTH_PROTOCOLS = ["HTTP", "HTTPS", "TCP", "COMMAND", "MESOS_HTTP", "MESOS_HTTPS", "MESOS_TCP"] as const;

export interface HealthCheck {
  readonly protocol: (typeof HEALTH_PROTOCOLS)[number];
  /** With `shell: false`, `value` is the program, and `arguments` begins with its name, as in Mesos. */
  readonly command?: { readonly value: string; readonly shell?: false; readonly arguments?: readonly string[] } | undefined;
  readonly path?: string | undefined;
  /** A check over the network has either `portIndex` or `port`. */
  readonly portIndex?: number | undefined;
  readonly port?: number | undefined;
  readonly ipProtocol?: "IPv4" | "IPv6" | undefined;
  readonly delaySeconds: number;
  readonly gracePeriodSeconds: number;
  readonly intervalSeconds: number;
  readonly timeoutSeconds: number;
  /** 0 never kills the instance. */
  readonly maxConsecutiveFailures: number;
}

export interface ReadinessCheck {
  readonly name: string;
  readonly protocol: "HTTP";
  readonly path: string;
  readonly portName: string;
  readonly intervalSeconds: number;
  readonly timeoutSeconds: number;
  readonly httpStatusCodesForReady: readonly number[];
}

/** It has either `command` or `path`. */
export type PrimaryCheck = Pick<HealthCheck, "command" | "path" | "portIndex" | "port" | "intervalSeconds" | "timeoutSeconds">;

export interface Group {
  readonly id: string;
  /** They apply to every service below the group. */
  readonly dependencies: readonly string[];
}

export function persistentVolumes({ container }: App): PersistentVolume[] {
  return container?.volumes.filter((volume) => "persistent" in volume) ?? [];
}

export function sharedVolumes({ container }: App): SharedVolume[] {
  return container?.volumes.filter((volume) => "sharedPath" in volume) ?? [];
}

/** An instance of a stateful service owns volumes, so it runs on one agent and never twice at the same time. */
export function isStateful(app: App): boolean {
  return persistentVolumes(app).length > 0;
}

/** A step of a group has no instances. Its own command runs once, before the services that depend on it. */
export function isStep({ releaseStep }: Pick<App, "releaseStep">): boolean {
  return releaseStep !== undefined && releaseStep.cmd === undefined && releaseStep.args === undefined;
}

export function usesHostNetwork({ networks }: Pick<App, "networks">): boolean {
  return networks[0]?.mode === "host";
}

/** Resources cannot be reserved for `*`, so stateful services have a default role of their own. */
export const DEFAULT_STATEFUL_ROLE = "services";

/** The role whose offers the service uses. */
export function roleOf(app: App): string {
  return app.role ?? app.acceptedResourceRoles?.find((role) => role !== "*") ?? (isStateful(app) ? DEFAULT_STATEFUL_ROLE : "*");
}
