import type { RunContainer } from "../../../core/interfaces/run-container.ts";

/** Returns the paths on the host that the agent accesses for a container, because its task names them. */
export function hostPathsOf(container: RunContainer): string[] {
  const { root, volumes, images = [], secrets = [], devices = [], environmentFiles = [], seccompProfile = "" } = container;
  // Without an image, the container has the host's root.
  const mountPoints = root === undefined ? [...volumes, ...images, ...secrets].map(({ target }) => target) : [];
  const sources = [...volumes, ...devices].map(({ source }) => source);
  return [...sources, ...mountPoints, ...environmentFiles, seccompProfile].filter((path) => path.startsWith("/"));
}
