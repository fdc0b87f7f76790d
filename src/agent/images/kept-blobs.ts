/** The image of a service keeps its documents and compressed layers in containerd, so that other agents can fetch them. */
type Labels = Readonly<Record<string, string>>;

/** A label prefix. containerd does not collect the blob whose digest is the label's value. */
const BLOB = "containerd.io/gc.ref.content.mesarch.";
/** After a rollback, an agent of release 0.4.0 gives the blobs of an image with this label only to pulls of the same scope. */
const SCOPE = "mesarch/scope";

export function blobLabels(digests: readonly string[], scope: string | undefined): Labels {
  return { ...Object.fromEntries(digests.map((digest, at) => [`${BLOB}${at}`, digest])), ...(scope !== undefined && { [SCOPE]: scope }) };
}

export function blobLabelsIn(labels: Labels): Labels {
  return Object.fromEntries(Object.entries(labels).filter(([name]) => name.startsWith(BLOB) || name === SCOPE));
}

export function withoutBlobLabels(labels: Labels): Labels {
  const omitted = blobLabelsIn(labels);
  return Object.fromEntries(Object.entries(labels).filter(([name]) => !(name in omitted)));
}

export function keptBlobs(labels: Labels): string[] {
  return Object.entries(labels).flatMap(([name, digest]) => (name.startsWith(BLOB) ? [digest] : []));
}
