/** The paths of the host in a definition. Long paths are cut off, as in the reports of agents. */
import { type HostMount, hostMountsIn, mayHoldData } from "../../../core/model/containers/host-mounts.ts";
import { pathComponents } from "../../../core/model/containers/privileges.ts";
import { FACT_LIMITS } from "../../../core/model/images/image-facts.ts";
import type { App, Container } from "./app.ts";

export interface HostPaths {
  readonly mounted: readonly string[];
  readonly writable: readonly string[];
  /** The writable ones without system files, such as sockets and devices. */
  readonly data: readonly string[];
  /** The paths that are mounted only where a container keeps logs and caches. */
  readonly disposable: readonly string[];
}

const NONE: HostPaths = { mounted: [], writable: [], data: [], disposable: [] };
const DISPOSABLE_TARGET = /^\/var\/(log|cache)(\/|$)/;
const cache = new WeakMap<Container, HostPaths>();

/** An instance of a service with `everyHost` never leaves its host, so its paths are left out. */
export function hostPathsOf({ container, everyHost }: App): HostPaths {
  if (container === undefined || everyHost === true) return NONE;
  if (!cache.has(container)) cache.set(container, readPaths(container));
  return cache.get(container)!;
}

/** Returns `paths` without those that the policy `auto` ignores. */
export function withoutDisposable(paths: readonly string[], app: App): string[] {
  const { disposable } = hostPathsOf(app);
  return paths.filter((path) => !disposable.includes(path));
}

function readPaths({ volumes, docker }: Container): HostPaths {
  const own = volumes.flatMap((volume) =>
    "hostPath" in volume ? [{ source: volume.hostPath, target: volume.containerPath, isReadOnly: volume.mode === "RO" }] : [],
  );
  const mounts = hostMountsIn(own, docker?.parameters);
  const sourcesOf = (some: readonly HostMount[]): string[] => [...new Set(some.map(({ source }) => source.slice(0, FACT_LIMITS.pathLength)))];
  const lasting = new Set(sourcesOf(mounts.filter(({ target }) => !DISPOSABLE_TARGET.test(`/${pathComponents(target).join("/")}`))));
  return {
    mounted: sourcesOf(mounts),
    writable: sourcesOf(mounts.filter(({ isReadOnly }) => !isReadOnly)),
    data: sourcesOf(mounts.filter(mayHoldData)),
    disposable: sourcesOf(mounts).filter((source) => !lasting.has(source)),
  };
}
