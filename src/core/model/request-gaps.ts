/** Finds the gaps in a list of failed requests, for the command line and the UI. */
interface Listing<Ingress> {
  /** The newest first. */
  readonly requests: readonly { readonly endTime: number }[];
  readonly ingresses: readonly Ingress[];
}

/** Returns the ingresses that may lack failures in the period of the list, because they started or fell behind in it. */
export function ingressesWithGaps<Ingress extends { readonly since: number }>({ requests, ingresses }: Listing<Ingress>): Ingress[] {
  const oldest = requests.at(-1)?.endTime ?? Infinity;
  return ingresses.filter(({ since }) => since > oldest);
}
