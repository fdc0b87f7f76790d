/** Builds the ContainerInfo of an instance. */
import { fileAccessAnnotation, RAISE_OPEN_FILES_ANNOTATION } from "../../../core/model/containers/docker-annotations.ts";
import { FILL_FROM_PARAMETER, IMAGE_PATH_PARAMETER, mountParameter } from "../../../core/model/images/image-mounts.ts";
import { GUEST_PARAMETER } from "../../../core/model/volumes/shared-volumes.ts";
import { SHORT_TCP_TIMEOUTS_LABEL } from "../../../core/model/containers/sysctls.ts";
import { Image_Type, type TaskInfo, Volume_Mode, Volume_Source_Type } from "../../../sdk/index.ts";
import { type ContainerInfo, containerInfoOf, type NetworkInfo } from "../../common/task-parts.ts";
import { type Image, type Labels, type MountedFile, usesHostNetwork, type Volume } from "../definitions/app.ts";
import { networkGroupsOf } from "../definitions/isolation.ts";
import { secretOf, secretValue } from "./environment.ts";
import { pinnedImageOf } from "./image.ts";
import { containerPortOf, type Launch } from "./launch.ts";

const DOCKER_NETWORKS = { host: "HOST", "container/bridge": "BRIDGE", container: "USER" } as const;

/** Returns undefined for a plain process, which also runs on agents that cannot start containers. */
export function containerOf(launch: Launch, hostname?: string): ContainerInfo | undefined {
  const { app } = launch;
  const image = pinnedImageOf(app);
  const volumes = (app.container?.volumes ?? []).flatMap((volume) => volumeOf(launch, volume));
  const parameters = [...(image?.parameters ?? []), ...volumeParameters(app.container?.volumes ?? [])];
  if (app.raiseOpenFileLimit === true) parameters.push({ key: "annotation", value: RAISE_OPEN_FILES_ANNOTATION });
  for (const file of app.files ?? []) {
    volumes.push(fileVolumeOf(launch, file));
    parameters.push({ key: "annotation", value: fileAccessAnnotation(file) });
  }
  if (image === undefined && volumes.length === 0 && usesHostNetwork(app) && !app.tty) return undefined;
  const type = app.container?.type === "DOCKER" && image !== undefined ? "DOCKER" : "MESOS";
  const timeouts = launch.hasShortTcpTimeouts === true ? { [SHORT_TCP_TIMEOUTS_LABEL]: "true" } : undefined;
  const networks = (usesHostNetwork(app) ? [] : app.networks).map(({ name, labels }, index) => ({
    name,
    labels: (labels ?? timeouts) && labelsOf({ ...timeouts, ...labels }),
    portMappings: index === 0 ? portMappingsOf(launch) : [],
  }));
  const pullConfig = type === "MESOS" ? image?.pullConfig && secretOf(launch, image.pullConfig.secret) : undefined;
  const network = DOCKER_NETWORKS[app.networks[0]!.mode];
  const container = containerInfoOf({ ...image, parameters, type, volumes, networks, network, networkGroups: networkGroupsOf(app), pullConfig });
  return { ...container, ...(hostname !== undefined && { hostname }), ttyInfo: app.tty ? {} : undefined };
}

export function labelsOf(labels: Labels): NonNullable<TaskInfo["labels"]> {
  return { labels: Object.entries(labels).map(([key, value]) => ({ key, value })) };
}

export function volumeMode(mode: "RO" | "RW"): Volume_Mode {
  return mode === "RO" ? Volume_Mode.RO : Volume_Mode.RW;
}

/** Persistent volumes are resources, so they are not listed here. */
function volumeOf(launch: Launch, volume: Volume): ContainerInfo["volumes"] {
  const { containerPath } = volume;
  if ("persistent" in volume || "sharedPath" in volume) return [];
  if ("image" in volume) return [{ containerPath, mode: Volume_Mode.RO, image: { type: Image_Type.DOCKER, docker: { name: volume.image } } }];
  if ("secret" in volume) {
    return [{ containerPath, mode: Volume_Mode.RO, source: { type: Volume_Source_Type.SECRET, secret: secretOf(launch, volume.secret) } }];
  }
  return [{ containerPath, hostPath: volume.hostPath, mode: volumeMode(volume.mode) }];
}

function volumeParameters(volumes: readonly Volume[]): Image["parameters"] {
  const parameters = volumes.flatMap((volume) => {
    if ("imagePath" in volume && volume.imagePath !== undefined)
      return [mountParameter(IMAGE_PATH_PARAMETER, volume.containerPath, volume.imagePath)];
    return "fillFrom" in volume && volume.fillFrom !== undefined ? [mountParameter(FILL_FROM_PARAMETER, volume.containerPath, volume.fillFrom)] : [];
  });
  return volumes.some((volume) => "sharedPath" in volume) ? [...parameters, GUEST_PARAMETER] : parameters;
}

function fileVolumeOf(launch: Launch, { path, text, base64 = "", secret: name }: MountedFile): ContainerInfo["volumes"][number] {
  const data = text === undefined ? Buffer.from(base64, "base64") : Buffer.from(text);
  const secret = name === undefined ? secretValue(data) : secretOf(launch, name);
  return { containerPath: path, mode: Volume_Mode.RO, source: { type: Volume_Source_Type.SECRET, secret } };
}

function portMappingsOf(launch: Launch): NetworkInfo["portMappings"] {
  return launch.app.ports.flatMap(({ protocol }, index) => {
    const hostPort = launch.hostPorts[index] ?? null;
    return hostPort === null ? [] : protocol.split(",").map((each) => ({ hostPort, containerPort: containerPortOf(launch, index), protocol: each }));
  });
}
