/** Passes the masters' list of failed links to the machine. While no leader answers, the last list stays in effect. */
import { type OperatorClient, systemClock } from "../../../sdk/index.ts";
import { sameContent } from "../../../util/base/same-content.ts";
import { repeat } from "../../../util/async/abort.ts";
import { KnownLinks, setFailedLinks } from "../machine/instances/cut-off.ts";
import type { Services } from "../services.ts";

const POLL_MS = 4_000;

export function followLinks(machine: Services["machine"], operator: Pick<OperatorClient, "status">, signal: AbortSignal): Promise<void> {
  const poll = async (): Promise<void> => {
    const links = (await operator.status({ signal, timeoutMs: POLL_MS })).faults?.links;
    const known = machine.read((state) => state.of(KnownLinks));
    if (!known.isRead || !sameContent(links, known.failed)) await machine.command((state) => setFailedLinks(state, links));
  };
  return repeat(signal, systemClock, async () => {
    await poll().catch(() => {});
    return POLL_MS;
  });
}
