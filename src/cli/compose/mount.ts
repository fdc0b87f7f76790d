/** Parses the short and the long syntax of an entry in a service's `volumes`. */
import { posix } from "node:path";
import type { Field } from "../../frameworks/common/documents/field.ts";
import type { Keys, Report } from "./report.ts";
import { readMebibytes } from "./values.ts";

export interface Mount {
  readonly field: Field;
  readonly type: "volume" | "bind" | "tmpfs";
  /** Empty for an anonymous volume and a tmpfs. */
  readonly source: string;
  readonly target: string;
  readonly subpath?: string | undefined;
  readonly isReadOnly: boolean;
  /** Options of `docker run --volume`, or of `--mount` for a tmpfs. */
  readonly options: readonly string[];
  /** In MiB, from `x-mesarch`. */
  readonly size?: number | undefined;
  /** The path on this machine, if the source is a local one. */
  readonly path?: string | undefined;
  /** The id of the service that lists it. */
  readonly service?: string | undefined;
}

const OPTION = /^(?:r[ow]|[zZ]|nocopy|cached|delegated|consistent|r?(?:private|slave|shared))$/;
const IMAGE_MOUNT_REMEDY = "Add those files to the service's image with COPY --from in its Dockerfile, or mount a local directory.";

export function readMount(field: Field, report: Report): Mount {
  if (field.node.kind === "object") return report.object(field, readLongSyntax);
  const [source = "", target, list, ...rest] = field.string().split(":");
  if (target === undefined) return { field, type: "volume", source: "", target: targetOf(field, source), isReadOnly: false, options: [] };
  const options = list?.split(",") ?? [];
  if (source === "" || rest.length > 0 || !options.every((option) => OPTION.test(option))) {
    field.refuse("is not a valid mount", "Write SOURCE:TARGET or SOURCE:TARGET:ro, and check that its variables are set.");
  }
  return {
    field,
    type: /^[./~]/.test(source) ? "bind" : "volume",
    source,
    target: targetOf(field, target),
    isReadOnly: options.includes("ro"),
    options: options.filter((option) => option !== "ro" && option !== "rw"),
  };
}

function readLongSyntax(keys: Keys): Mount {
  const typeField = keys.require("type");
  if (typeField.string() === "image") typeField.refuse("a mount of an image is not supported", IMAGE_MOUNT_REMEDY);
  const type = typeField.oneOf(["volume", "bind", "tmpfs"]);
  keys.unsupported("image", IMAGE_MOUNT_REMEDY);
  const options: string[] = [];
  keys.ignore("consistency");
  keys.object("bind", (bind) => {
    bind.ignore("create_host_path", "selinux");
    bind.read("recursive", (field) => field.oneOf(["enabled"]));
    bind.read("propagation", (field) => options.push(field.string()));
  });
  keys.object("tmpfs", (tmpfs) => {
    tmpfs.read("size", (field) => options.push(`tmpfs-size=${field.string()}`));
    tmpfs.read("mode", (field) => options.push(`tmpfs-mode=${field.string().replace("0o", "")}`));
  });
  const subpath = keys.object("volume", (volume) => {
    volume.ignore("labels");
    if (volume.flag("nocopy") === true) options.push("nocopy");
    return volume.read("subpath", (field) => posix.resolve("/", field.string()));
  });
  const source = (type === "bind" ? keys.require("source") : keys.get("source"))?.string() ?? "";
  const size = keys.object("x-mesarch", (own) => own.read("size", readMebibytes));
  const isReadOnly = keys.flag("read_only") === true;
  return { field: keys.self, type, source, target: targetOf(keys.require("target")), subpath, isReadOnly, options, size };
}

function targetOf(field: Field, path: string = field.string()): string {
  const target = posix.resolve("/", path);
  return path.startsWith("/") && target !== "/" ? target : field.refuse("its target is not an absolute path below /", "Use a path such as /data.");
}
