/**
 * Facts from the image of a service's instance. Only the agent can always read an image: it has the credentials and the archives,
 * and it knows which image a tag names on its host. It reports these facts as JSON in the status label `IMAGE_LABEL`.
 */
import type { CheckCommand, CheckTiming } from "../containers/docker-health.ts";
import { isDigest } from "./image-reference.ts";
import { IMAGE_LABEL, type Labelled, labelOf } from "../labels.ts";
import type { LeftOutEdits } from "../containers/local-mounts.ts";

export interface ImageFacts {
  /** The paths of `VOLUME` and of anonymous volumes at which nothing is mounted, so that their data ends with the task. */
  readonly volumes: readonly string[];
  /** The TCP ports of `EXPOSE`. */
  readonly ports: readonly number[];
  /** The `HEALTHCHECK` with the task's overrides, if the task has `IMAGE_HEALTH_CHECK_LABEL`. The agent runs it. */
  readonly healthCheck?: (CheckTiming & { readonly command: CheckCommand }) | undefined;
  /** For an image from a registry: the digest of its index or manifest, and the address at which this agent serves its blobs. */
  readonly digest?: string | undefined;
  readonly address?: string | undefined;
  /** Set if the task has annotations of local-mounts.ts, and its agent knows them. It is complete once the task runs. */
  readonly leftOutEdits?: readonly LeftOutEdits[] | undefined;
  /** The writable host paths that hold local data. Set once the task runs, if it mounts any that might. Agents up to 0.6.0 do not report them. */
  readonly hostPaths?: readonly LocalPath[] | undefined;
}

export interface LocalPath {
  readonly path: string;
  /** It is a directory that is mounted at, above or below a `VOLUME` of the image. Undefined if that is unknown. */
  readonly isVolume?: boolean | undefined;
}

/** An image chooses these sizes, and every status of its task repeats the facts. */
export const FACT_LIMITS = { entries: 16, pathLength: 200, commandLength: 4_096, directories: 8 } as const;

/** Only for the status of a command task, which its agent has written. Returns undefined if it has no facts. */
export function imageFactsIn(status: Labelled | undefined): ImageFacts | undefined {
  const { volumes, ports, healthCheck, digest, address, leftOutEdits, hostPaths } = jsonLabelOf(status, IMAGE_LABEL) ?? {};
  const identity = typeof digest === "string" && isDigest(digest) && { digest, ...(typeof address === "string" && { address }) };
  const edits = Array.isArray(leftOutEdits) && { leftOutEdits };
  const paths = Array.isArray(hostPaths) && { hostPaths };
  return Array.isArray(volumes) && Array.isArray(ports)
    ? ({ volumes, ports, healthCheck, ...identity, ...edits, ...paths } as ImageFacts)
    : undefined;
}

/** Returns undefined unless the label holds a JSON object. */
export function jsonLabelOf(message: Labelled | undefined, key: string): Readonly<Record<string, unknown>> | undefined {
  const text = labelOf(message, key);
  if (text?.startsWith("{") !== true) return undefined;
  try {
    return JSON.parse(text) as Record<string, unknown>;
  } catch {
    return undefined;
  }
}
