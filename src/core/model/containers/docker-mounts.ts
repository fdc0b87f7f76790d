/** Parses the Docker parameters that add files to a container. The master and the agent share it so that they cannot disagree. */
import { accept, type Checked, refuse } from "../checked.ts";
import { parseDockerBoolean, parseDockerSize } from "./docker-values.ts";
import { pathComponents } from "./privileges.ts";

/** A path of the host, or one relative to the sandbox. */
export interface BindMount {
  readonly kind: "bind";
  readonly source: string;
  readonly target: string;
  readonly isReadOnly: boolean;
  readonly isMade?: boolean;
  readonly followsHost?: boolean;
}

/** A directory that the agent keeps for all tasks that use its name. */
export interface NamedVolume {
  readonly kind: "named";
  readonly name: string;
  readonly target: string;
  readonly isReadOnly: boolean;
  /** A new volume starts with the image's files at the target. */
  readonly copiesImage: boolean;
}

export interface TmpfsMount {
  readonly kind: "tmpfs";
  readonly target: string;
  /** Options of mount(8). */
  readonly options: readonly string[];
}

export type DockerMount = BindMount | NamedVolume | TmpfsMount | { readonly kind: "anonymous"; readonly target: string };

export interface DeviceMapping {
  /** A device of the host, or a directory of devices. */
  readonly source: string;
  readonly target: string;
  /** Any of r (read), w (write) and m (mknod). */
  readonly access: string;
}

/** PATH_MAX of Linux. */
const MAX_VALUE_LENGTH = 4_096;
const VOLUME_NAME = /^[a-z\d][\w.-]{1,254}$/i;
/** The first two relabel files for SELinux, which confines no container here. The others concern Docker on macOS. */
const NEUTRAL_OPTIONS = ["z", "Z", "consistent", "cached", "delegated", "default"];
const TMPFS_OPTION =
  /^(?:defaults|r[ow]|(?:no)?(?:exec|suid|dev|atime|diratime|relatime|strictatime)|a?sync|dirsync|size=\d{1,18}[kmgtKMGT%]?|nr_(?:inodes|blocks)=\d{1,18}[kmgKMG]?|mode=0?[0-7]{1,4}|[ug]id=\d{1,9})$/;
const MOUNT_ALIASES: ReadonlyMap<string, string> = new Map([
  ["src", "source"],
  ["dst", "target"],
  ["destination", "target"],
  ["ro", "readonly"],
]);
const MOUNT_FIELDS: ReadonlyMap<string, readonly string[]> = new Map([
  ["bind", ["source", "bind-propagation"]],
  ["volume", ["source", "volume-nocopy", "volume-driver", "volume-label"]],
  ["tmpfs", ["tmpfs-size", "tmpfs-mode"]],
]);

export const MOUNT_PARAMETERS = ["volume", "mount", "tmpfs"] as const;

export function parseMountParameter(name: (typeof MOUNT_PARAMETERS)[number], value: string): Checked<DockerMount> {
  if (value.length > MAX_VALUE_LENGTH || value.includes("\0")) return refuse("it is not a valid path");
  const parsed = { volume: parseVolume, mount: parseMount, tmpfs: parseTmpfs }[name](value);
  return !parsed.ok || isTarget(parsed.value.target) ? parsed : refuse("the target must be an absolute path other than /, without '..'");
}

/** Parses `SOURCE[:TARGET][:ACCESS]`. */
export function parseDeviceParameter(value: string): DeviceMapping | undefined {
  const parts = value.split(":", 4);
  const access = parts.length > 1 && /^[rwm]{1,3}$/.test(parts.at(-1)!) ? parts.pop()! : "rwm";
  const [source = "", target = source, ...rest] = parts;
  const isValid = rest.length === 0 && isTarget(source) && isTarget(target) && value.length <= MAX_VALUE_LENGTH && !value.includes("\0");
  return isValid ? { source, target, access } : undefined;
}

function isTarget(path: string): boolean {
  const components = pathComponents(path);
  return path.startsWith("/") && components.length > 0 && !components.includes("..");
}

/** Parses `TARGET` or `SOURCE:TARGET[:OPTION,...]`. */
function parseVolume(value: string): Checked<DockerMount> {
  const [source = "", target, list, ...rest] = value.split(":");
  if (target === undefined) return accept({ kind: "anonymous", target: source });
  const options = list?.split(",").filter((option) => !NEUTRAL_OPTIONS.includes(option)) ?? [];
  const [propagation, ...others] = options.filter((option) => !["ro", "rw", "nocopy"].includes(option));
  if (rest.length > 0 || others.length > 0 || (options.includes("ro") && options.includes("rw"))) return refuse("use SOURCE:TARGET[:ro]");
  const isReadOnly = options.includes("ro");
  if (/^[./]/.test(source)) return bindMount({ kind: "bind", source, target, isReadOnly, isMade: true }, propagation);
  if (propagation !== undefined) return refuse(`a named volume has no option ${propagation.slice(0, 20)}`);
  return namedVolume({ kind: "named", name: source, target, isReadOnly, copiesImage: !options.includes("nocopy") });
}

/** Parses `KEY=VALUE,...`. */
function parseMount(value: string): Checked<DockerMount> {
  const fields = new Map<string, string>();
  for (const field of value.split(",")) {
    const [key = "", ...rest] = field.split("=");
    fields.set(MOUNT_ALIASES.get(key.toLowerCase()) ?? key.toLowerCase(), rest.join("="));
  }
  const { type = "volume", source = "", target = "", readonly = "false", consistency: _, ...specific } = Object.fromEntries(fields);
  const known = MOUNT_FIELDS.get(type);
  if (known === undefined) return refuse("the type must be bind, volume or tmpfs");
  const isUnknown = [...Object.keys(specific), ...(source === "" ? [] : ["source"])].some((key) => !known.includes(key));
  if (isUnknown) return refuse(`this type supports only target, readonly, ${known.join(", ")}`);
  const [isReadOnly, isEmpty] = [readonly, specific["volume-nocopy"] ?? "false"].map(parseDockerBoolean);
  if (isReadOnly === undefined || isEmpty === undefined) return refuse("readonly and volume-nocopy must be true or false");
  if (type === "bind") return bindMount({ kind: "bind", source, target, isReadOnly }, specific["bind-propagation"]);
  if (type === "tmpfs") {
    const { "tmpfs-size": size, "tmpfs-mode": mode } = specific;
    const bounds = [...(size === undefined ? [] : [`size=${parseDockerSize(size)}`]), ...(mode === undefined ? [] : [`mode=${mode}`])];
    return tmpfsMount(target, [...bounds, ...(isReadOnly ? ["ro"] : [])]);
  }
  if ((specific["volume-driver"] ?? "local") !== "local") return refuse("the only volume driver is local");
  if (source !== "") return namedVolume({ kind: "named", name: source, target, isReadOnly, copiesImage: !isEmpty });
  return isReadOnly || isEmpty ? refuse("readonly and volume-nocopy need a source") : accept({ kind: "anonymous", target });
}

/** Parses `TARGET[:OPTION,...]`. */
function parseTmpfs(value: string): Checked<DockerMount> {
  const [target = "", ...list] = value.split(":");
  return tmpfsMount(target, list.join(":").split(",").filter(Boolean));
}

function bindMount(mount: BindMount, propagation = "rprivate"): Checked<DockerMount> {
  const { source } = mount;
  if (source === "" || (!source.startsWith("/") && pathComponents(source).includes("..")))
    return refuse("the source must be an absolute path, or a path inside the sandbox");
  if (/^r?shared$/.test(propagation)) return refuse("a container's mounts never propagate to the host; rslave shows it those of the host");
  if (/^r?slave$/.test(propagation)) return accept({ ...mount, followsHost: true });
  return /^r?private$/.test(propagation) ? accept(mount) : refuse("the supported options are ro, rw, z, Z, rprivate and rslave");
}

function namedVolume(volume: NamedVolume): Checked<DockerMount> {
  return VOLUME_NAME.test(volume.name) ? accept(volume) : refuse("a volume name has 2 to 255 letters, digits, '_', '.' and '-'");
}

function tmpfsMount(target: string, options: readonly string[]): Checked<DockerMount> {
  if (!options.every((option) => TMPFS_OPTION.test(option))) return refuse("use options such as size=64m, mode=1777, uid=1000, ro and exec");
  // Docker's defaults come first, because the last of two opposite options applies.
  return accept({ kind: "tmpfs", target, options: ["noexec", "nosuid", "nodev", ...options.filter((option) => option !== "defaults")] });
}
