/** The other standbys of a framework, through which a standby forwards if it cannot reach the active instance (18.11). */
import type { OperatorClient } from "../../sdk/index.ts";

const REFRESH_MS = 5_000;

/** The returned function never waits: it has the latest list, and renews an old one in the background. So an idle standby costs nothing. */
export function standbyList(operator: Pick<OperatorClient, "findFramework">, name: string, signal: AbortSignal): () => readonly string[] {
  let urls: readonly string[] = [];
  let requestedAt = -Infinity;
  return () => {
    if (performance.now() - requestedAt < REFRESH_MS) return urls;
    requestedAt = performance.now();
    operator.findFramework(name, { allowStale: true, signal }).then(
      ({ standbys }) => void (urls = standbys?.urls ?? []),
      () => {},
    );
    return urls;
  };
}
