/** A project of the comparison, and the files that both engines get for it. */
import { parse } from "yaml";

export interface Project {
  readonly name: string;
  /** A service without `image`, `build` or `extends` runs the image `PROBE_IMAGE`. */
  readonly compose: string;
  /** Further files, by their relative paths. The variable VERSION is 1 at first, and 2 in the update. */
  readonly files?: Readonly<Record<string, string>>;
  readonly profile?: string;
  /** A script that runs in the project's directory before the first start. */
  readonly prepare?: string;
  /** A script for each service that prints further facts. `reach` is defined in report.sh. */
  readonly ask?: Readonly<Record<string, string>>;
  /** The addresses that the host itself tries to reach. `$HOST` is its own address. */
  readonly fromHost?: readonly string[];
  /** A script for each service that runs once, after the first comparison. */
  readonly write?: Readonly<Record<string, string>>;
  /** The services that crash, with their exit codes. */
  readonly crash: Readonly<Record<string, number>>;
  /** A script that changes the project's files before the update. */
  readonly change?: string;
}

export const PROBE_IMAGE = "registry.example/probe:1";
export const COMPOSE_FILES = ["compose.yaml", "probe.yaml"];

/** probe.yaml gives each probe its name and shortens updates, and leaves the text of compose.yaml as it is. */
export function filesOf({ compose, files }: Project): Record<string, string> {
  const services = Object.entries(parse(compose, { merge: true }).services).map(([name, { image, build, extends: base, restart }]) => [
    name,
    {
      ...((image ?? build ?? base) === undefined && { image: PROBE_IMAGE }),
      environment: { PROBE: name },
      ...(restart !== undefined && { "x-mesarch": { minReadySeconds: 0 } }),
    },
  ]);
  return { "compose.yaml": compose, "probe.yaml": JSON.stringify({ services: Object.fromEntries(services) }), ".env": "VERSION=1\n", ...files };
}
