/** Tests whether this agent reaches the instances of the services framework, from which it gets stable addresses and policies. */
import type { ServicesApi } from "../../core/interfaces/services-api.ts";
import type { ServicesPath } from "../../core/model/network/cluster-network.ts";
import { withDeadline } from "../../util/async/abort.ts";
import type { Clock } from "../../util/async/clock.ts";

/** Shorter than the timeout of `mesarch doctor`. */
const TIMEOUT_MS = 3_000;

export function testServicesPaths(api: Pick<ServicesApi, "instances" | "read">, clock: Clock): Promise<ServicesPath[]> {
  const test = async (url: string): Promise<ServicesPath> => {
    using deadline = withDeadline(new AbortController().signal, TIMEOUT_MS, clock);
    try {
      for await (const _chunk of api.read(url, { method: "GET", path: "/ping", signal: deadline.signal })) break;
      return { url };
    } catch (error) {
      return { url, problem: deadline.signal.aborted ? `no response within ${TIMEOUT_MS / 1_000} s` : (error as Error).message };
    }
  };
  return Promise.all(api.instances().map(test));
}
