/**
 * A job in Chronos' form states three things twice: `overlap` and `concurrent`, `fetch` and `uris`, and the container's `network` and
 * `networkInfos`. When a client changes one copy and sends the job back, the changed copy wins.
 *
 * The response's field `asRead` shows which copy that is. A comparison with the stored job would give the opposite result when the
 * request is repeated, and none for a copy under another name.
 */
import { createHash } from "node:crypto";
import type { Fields } from "../../common/documents/field.ts";
import type { Artifact } from "../../common/task-parts.ts";
import type { JobSpec } from "./job.ts";

export interface AsRead {
  readonly overlap?: string | undefined;
  /** A digest of the URIs. */
  readonly uris?: string | undefined;
  readonly network?: string | undefined;
}

export function asReadOf({ overlap, fetch, container }: JobSpec): AsRead {
  return { overlap, uris: fetch && digestOf(fetch), network: container?.network };
}

/** @param stored is used for a client that sends back only Chronos' own fields, and so drops both `asRead` and `overlap`. */
export function readAsRead(fields: Fields, stored: JobSpec | undefined): AsRead {
  const given = fields.get("asRead")?.object((inner) => ({
    overlap: inner.get("overlap")?.string(),
    uris: inner.get("uris")?.string(),
    network: inner.get("network")?.string(),
  }));
  if (given !== undefined) return given;
  // Job files often have one of the two lists empty, and must mean the same each time that they are applied.
  const isSentBack = !fields.self.has("overlap") && ["successCount", "fetch", "uris"].every((name) => fields.nonEmpty(name) !== undefined);
  return isSentBack && stored !== undefined ? { uris: asReadOf(stored).uris } : {};
}

/** Combines `fetch` and `uris`. If neither is as it was read, the job gets the artifacts of both. */
export function mergeArtifacts(fetched: Artifact[], listed: Artifact[], asRead: AsRead): Artifact[] {
  const withOptions = ({ uri }: Artifact): Artifact | undefined => fetched.find((each) => each.uri === uri);
  if (asRead.uris === digestOf(listed)) return fetched;
  if (asRead.uris !== digestOf(fetched)) return [...fetched, ...listed.filter((artifact) => withOptions(artifact) === undefined)];
  // One URI can be fetched to several paths, so each entry of `fetch` is used once.
  const unused = Map.groupBy(fetched, ({ uri }) => uri);
  return listed.map((artifact) => unused.get(artifact.uri)?.shift() ?? artifact);
}

function digestOf(artifacts: readonly Artifact[]): string {
  const uris = artifacts.map(({ uri }) => uri);
  return createHash("sha256").update(JSON.stringify(uris)).digest("hex").slice(0, 16);
}
