/** Reads `container`: the image and the volumes. Its network settings are passed on to read-networking.ts. */
import type { Field, Fields } from "../../common/documents/field.ts";
import type { App, Container, Image, PersistentVolume, Volume } from "./app.ts";
import { limits } from "./limits.ts";
import { checkImageMounts, refuseWritableImage } from "./read-image-mounts.ts";
import { readSharedPath } from "./read-sharing.ts";
import { readSecretName, refuseDuplicates } from "./read-values.ts";

export interface ContainerNetworking {
  /** `docker.network`, the form before Marathon 1.5. */
  readonly network?: Field | undefined;
  readonly dockerMappings?: Field | undefined;
  readonly portMappings?: Field | undefined;
}

export const SIZE_MIB = { min: 1, max: 2 ** 40 } as const;

export function readContainer(field: Field | undefined, secrets: App["secrets"]): { container?: Container; networking: ContainerNetworking } {
  if (field === undefined) return { networking: {} };
  return field.object((fields) => {
    const docker = fields.nonEmpty("docker")?.object((inner) => ({
      image: readImage(inner, secrets),
      network: inner.nonEmpty("network"),
      mappings: inner.nonEmpty("portMappings"),
    }));
    const image = docker?.image ?? readLegacyImage(fields);
    const type = fields.nonEmpty("type")?.oneOf(["DOCKER", "MESOS"]) ?? (image ? "DOCKER" : "MESOS");
    if (type === "DOCKER" && image === undefined) fields.require("docker");
    if (type === "MESOS" && image !== undefined && (image.privileged || image.parameters.length > 0)) {
      fields.require("docker").refuse("privileged and parameters need a container of type DOCKER", "Set container.type to DOCKER, or remove them.");
    }
    if (type === "DOCKER" && image?.pullConfig !== undefined) {
      fields.require("docker").refuse("pullConfig needs a container of type MESOS", "Set container.type to MESOS.");
    }
    fields.unsupported("appc", "Use a Docker or OCI image in container.docker.image.");
    fields.unsupported("linuxInfo", "Use the Docker parameters security-opt, ipc and shm-size.");
    fields.misplaced(["image", "forcePullImage", "privileged", "parameters"].slice(docker ? 0 : 1), "container.docker");
    const strayNetwork = fields.nonEmpty("network");
    if (docker?.network) fields.misplaced(["network"], "container.docker");
    else strayNetwork?.warn("is read as container.docker.network", "Move it to container.docker.");
    const container = { type, docker: image, volumes: readVolumes(fields.get("volumes"), secrets) };
    checkImageMounts(container, fields.get("volumes")?.list(limits.volumes) ?? []);
    return {
      container,
      networking: { network: docker?.network ?? strayNetwork, dockerMappings: docker?.mappings, portMappings: fields.nonEmpty("portMappings") },
    };
  });
}

function readImage(fields: Fields, secrets: App["secrets"]): Image {
  fields.unsupported("credential", "Store a Docker config.json as a secret, and name it in pullConfig.");
  fields.misplaced(["type", "volumes"], "container");
  fields.misplaced(["cmd", "args", "env", "upgradeStrategy", "healthChecks", "labels"], "the top level of the definition");
  return {
    image: readImageName(fields.require("image")),
    forcePullImage: fields.get("forcePullImage")?.boolean() ?? false,
    privileged: fields.get("privileged")?.boolean() ?? false,
    parameters: (fields.nonEmpty("parameters")?.list(limits.entries) ?? []).map((parameter) =>
      parameter.object((each) => ({ key: each.require("key").string(), value: each.get("value")?.string() ?? "" })),
    ),
    pullConfig: fields.nonEmpty("pullConfig")?.object((config) => ({ secret: readSecretName(config.require("secret"), secrets) })),
  };
}

/** Reads `{"image": "docker:///name", "options": []}`, the form before Marathon 0.7. */
function readLegacyImage(fields: Fields): Image | undefined {
  const name = fields.nonEmpty("image");
  if (name === undefined) return undefined;
  fields.unsupported("options", 'Use container.docker, and write each option in its parameters: {"key": "volume", "value": "/a:/b"}.');
  return { image: readImageName(name), forcePullImage: false, privileged: false, parameters: [] };
}

export function readImageName(field: Field): string {
  const name = field
    .string()
    .trim()
    .replace(/^docker:\/{2,3}/, "");
  return name === "" ? field.refuse("names no image", "Use a name such as nginx:1.27.") : name;
}

function readVolumes(field: Field | undefined, secrets: App["secrets"]): Volume[] {
  const entries = field?.list(limits.volumes) ?? [];
  const volumes = entries.map((entry) => entry.object((fields) => readVolume(fields, secrets)));
  refuseDuplicates(
    entries,
    volumes.map(({ containerPath }) => containerPath),
    "containerPath",
  );
  return volumes;
}

function readVolume(fields: Fields, secrets: App["secrets"]): Volume {
  fields.unsupported("external", "Use a persistent volume, or mount the storage on the agents and use hostPath.");
  const containerPath = readPath(fields.require("containerPath"));
  const mode = fields.nonEmpty("mode")?.oneOf(["RO", "RW"]) ?? "RW";
  const [hostPath, persistent, secret] = [fields.nonEmpty("hostPath"), fields.get("persistent"), fields.nonEmpty("secret")];
  const sharedPath = fields.nonEmpty("sharedPath");
  const image = fields.nonEmpty("image");
  if ([hostPath, persistent, secret, sharedPath, image].filter(Boolean).length !== 1) {
    fields.self.refuse("a volume needs exactly one of hostPath, persistent, sharedPath, image and secret", "Give each source an entry of its own.");
  }
  if (secret) return { containerPath, secret: readSecretName(secret, secrets) };
  if (image) {
    refuseWritableImage(fields);
    const imagePath = fields.nonEmpty("imagePath");
    return { containerPath, image: readImageName(image), ...(imagePath && { imagePath: readPath(imagePath) }) };
  }
  const fillFrom = persistent ? undefined : fields.nonEmpty("fillFrom");
  const filling = fillFrom && { fillFrom: readImageName(fillFrom) };
  if (sharedPath) return { containerPath, sharedPath: readSharedPath(sharedPath, readPath(sharedPath)), mode, ...filling };
  if (hostPath) return { containerPath, hostPath: readPath(hostPath), mode, ...filling };
  if (containerPath.includes("/") || containerPath === ".") {
    const remedy = `Use a name such as "data", and add a second volume {"containerPath": ${JSON.stringify(containerPath)}, "hostPath": "data"}.`;
    fields.require("containerPath").refuse("must be a directory name in the sandbox for a persistent volume", remedy);
  }
  return { containerPath, mode, persistent: persistent!.object(readPersistent) };
}

function readPersistent(fields: Fields): PersistentVolume["persistent"] {
  fields.unsupported("constraints", "Choose agents with the service's constraints, and disks with type and size.");
  fields.unsupported("profileName", "Choose disks with type and size.");
  const type = fields.nonEmpty("type")?.oneOf(["root", "path", "mount"]) ?? "root";
  const size = fields.require("size").integer(SIZE_MIB);
  return { type, size, maxSize: fields.get("maxSize")?.integer({ ...SIZE_MIB, min: size }) };
}

function readPath(field: Field): string {
  const path = field.string();
  return path.split("/").includes("..") ? field.refuse('must not contain ".."', "Write the path without it.") : path;
}
