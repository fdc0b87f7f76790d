/** Finds who answers a path, as Mesos does: the route of its longest beginning, with or without the daemon's own name before it. */

/** Of a path: what was found, and what follows it. */
export interface Found<R> {
  readonly route: R;
  /** "ads" of `/weights/ads`. */
  readonly rest: string;
}

export class Router<R extends { readonly path: string }> {
  readonly #routes: ReadonlyMap<string, R>;
  readonly #daemon: string;
  /** Segments of the longest route. Longer prefixes of a path cannot match, and building them all would be quadratic. */
  readonly #maxDepth: number;

  /** `daemon`: "master", or "slave(1)". */
  constructor(daemon: string, routes: readonly R[]) {
    this.#daemon = daemon;
    this.#routes = new Map(routes.map((route) => [route.path, route]));
    this.#maxDepth = Math.max(0, ...routes.map(({ path }) => path.split("/").length - 1));
  }

  find(path: string): Found<R> | undefined {
    const parts = partsOf(path);
    if (parts === undefined) return undefined;
    const own = parts[0] === this.#daemon ? parts.slice(1) : parts;
    for (let length = Math.min(own.length, this.#maxDepth); length > 0; length -= 1) {
      const route = this.#routes.get(`/${own.slice(0, length).join("/")}`);
      if (route !== undefined) return { route, rest: own.slice(length).join("/") };
    }
    return undefined;
  }
}

/** Undefined for what leads out of it, or is no path. */
function partsOf(path: string): string[] | undefined {
  try {
    const parts = path
      .split("/")
      .filter((part) => part !== "")
      .map(decodeURIComponent);
    return parts.includes("..") ? undefined : parts;
  } catch {
    return undefined;
  }
}
