/** The shared state of a translation, and the definition that its readers complete for each service. */
import { parseDockerParameters } from "../../core/validation/docker/parameters.ts";
import type { Field } from "../../frameworks/common/documents/field.ts";
import type { App, Image, MountedFile, Volume } from "../../frameworks/services/definitions/app.ts";
import type { Variables } from "./interpolate.ts";
import type { LocalImage } from "./local-images.ts";
import type { Mount } from "./mount.ts";
import type { ProjectNetwork } from "./network-groups.ts";
import type { ComposePort } from "./ports.ts";
import { entryOf, type Keys, type Report } from "./report.ts";
import type { LocalFiles } from "./sources.ts";
import type { Layout, Placement } from "./store-layout.ts";
import { idPartOf } from "./values.ts";
import type { VolumeUse } from "./volume-uses.ts";

/** A writable local path whose files `apply` sends, or would send. */
export interface WritablePath {
  /** As in `./site`. */
  readonly name: string;
  /** Each `service` is the last part of an id. */
  readonly mounts: readonly { readonly service: string; readonly target: string }[];
  /** Set if it has a volume already. `next` is a key of `localImages`. */
  readonly images?: { readonly next: string; readonly deployed: string | undefined };
  /** Set if it has changed, but is not uploaded. */
  readonly unsentReason?: string;
  /** It has edits that not even `--overwrite` sends. The translation has warned of that. */
  readonly isTooLarge?: boolean;
  /** Why it cannot be uploaded. It may have edits. */
  readonly readError?: string;
  /** An earlier release has filled its volume, so `--overwrite` would also replace the files that only a container has changed. */
  readonly hasNoList?: boolean;
}

export interface Project {
  /** The id of its group, without a slash. */
  readonly name: string;
  /** The top-level keys. */
  readonly keys: Keys;
  readonly variables: Variables;
  readonly local: LocalFiles;
  readonly report: Report;
  readonly network: string;
  /** The top-level `networks`, by their keys. */
  readonly networks: ReadonlyMap<string, ProjectNetwork>;
  readonly publishes: boolean;
  /** Why the cluster does not let `--publish` open port 443. */
  readonly httpsRefusal?: string | undefined;
  /** The cluster is on loopback, so names below `localhost` lead to its ingress. */
  readonly isLocal: boolean;
  /** The definitions in the cluster, by the last part of their ids. Some of their values may be redacted. */
  readonly deployed: ReadonlyMap<string, App>;
  /** Those of `deployed` that have been removed. Their volumes are kept, and return if they are defined again. */
  readonly kept: ReadonlySet<App>;
  /** The last parts of the ids of all services in the files, active or not. */
  readonly listed: ReadonlySet<string>;
  /** `--prune`: the files are the whole project. */
  readonly prunes?: boolean | undefined;
  /** How a volume may start that the file expects to exist. Undefined if it must exist. */
  readonly newVolumes?: "empty" | "backup" | undefined;
  /** The setting in the top-level `x-mesarch`. */
  readonly stableAddresses: boolean | undefined;
  /** In MiB, from the top-level `x-mesarch`. */
  readonly defaultMemReservation: number | undefined;
  readonly hasOldDefaults: boolean;
  /** The values to store, by the names of the secrets. */
  readonly secrets: Map<string, Uint8Array>;
  /** By their references. */
  readonly localImages: Map<string, LocalImage>;
  readonly writablePaths: WritablePath[];
  /** The values of `--overwrite`. */
  readonly overwrite?: readonly string[] | undefined;
  /** The first service that uses each public port. */
  readonly portUsers: Map<number, string>;
  /** The addresses that services ask for. */
  readonly fixedAddresses: Map<string, Field>;
  /** The public TCP ports that probably carry HTTP. */
  readonly httpPorts: Set<number>;
}

export class Draft {
  readonly project: Project;
  /** The name in the Compose file. */
  readonly name: string;
  readonly keys: Keys;
  /** The top-level fields of the definition that have no property below. */
  readonly fields: Record<string, unknown> = {};
  readonly parameters: Image["parameters"][number][] = [];
  readonly volumes: Volume[] = [];
  files: readonly MountedFile[] = [];
  readonly constraints: string[][] = [];
  /** Each with the groups of the networks for which it was declared. Undefined stands for all networks of the service. */
  readonly aliases = new Map<string, readonly string[] | undefined>();
  /** The ids of services, by the names that this one calls them. */
  readonly links = new Map<string, string>();
  /** Decisions that the user should know of. */
  readonly notes: string[] = [];
  kind: "replicated" | "global" | "step" = "replicated";
  replicas = 1;
  network: "project" | "host" | "none" = "project";
  /** An old and a new instance on one host would use the same files or ports. */
  isExclusive = false;
  /** The entries of `ports`. */
  ports: readonly ComposePort[] = [];
  /** Another service that gets the ingress's ports 80 and 443 for all host names with `--publish`. */
  webRival: string | undefined;
  /** With those of `volumes_from`. */
  mounts: readonly Mount[] = [];
  /** The mounts whose data is kept, and where it is. */
  readonly uses = new Map<Mount, VolumeUse>();
  readonly placements = new Map<Mount, Placement>();
  /** Set if the service has persistent volumes. */
  layout: Layout | undefined;
  /** Its definition is incomplete, so a validation would only repeat the errors in other words. */
  hasErrors = false;

  constructor(project: Project, name: string, keys: Keys) {
    this.project = project;
    this.name = name;
    this.keys = keys;
  }

  /** The last part of its id. */
  get id(): string {
    return idPartOf(this.name);
  }

  get deployed(): App | undefined {
    return this.project.deployed.get(this.id);
  }

  /** Like `Report.attempt`, and sets `hasErrors` if `read` reports any. */
  check<T>(read: () => T): T | undefined {
    const { report } = this.project;
    const before = report.errors.length;
    const result = report.attempt(read);
    this.hasErrors ||= report.errors.length > before;
    return result;
  }

  /** Adds an option of `docker run`. If agents would reject it, the error is reported at `field`. */
  addParameter(field: Field, key: string, value: string = field.string()): void {
    const parsed = parseDockerParameters([{ key, value }]);
    if (!parsed.ok) field.refuse(parsed.error.replace(`Parameter ${key} of DockerInfo `, ""), "Correct or remove it.");
    if (!this.parameters.some((each) => each.key === key && each.value === value)) this.parameters.push({ key, value });
  }

  /** Returns the entry `name` of a top-level section, such as `volumes`. */
  declared(section: string, reference: Field, name: string = reference.string()): Field {
    const found = this.project.keys.read(section, (field) => entryOf(field, name));
    return found ?? reference.refuse(`${name} is not declared`, `Add it to the top-level ${section}.`);
  }
}
