/** Counts the requests that fail when the packets of one of three instances vanish, with new and with reused connections. */
import { setTimeout as delay } from "node:timers/promises";
import { isolatedHosts } from "../../../test/support/hosts/isolated-hosts.ts";
import type { PartialFindings } from "../kit/partial-findings.ts";
import type * as CutHost from "./cut-host.ts";

const AFTER_CUT_MS = 1_000;
const CASES: readonly (CutHost.Load & { readonly key: string; readonly name: string })[] = [
  { key: "quiet_get", name: "50 GETs a second", method: "GET", pace: { perSecond: 50 }, probes: true },
  { key: "quiet_post", name: "50 POSTs a second", method: "POST", pace: { perSecond: 50 }, probes: true },
  { key: "busy_get", name: "GETs of 32 clients", method: "GET", pace: { clients: 32 }, probes: true },
  { key: "busy_post", name: "POSTs of 32 clients", method: "POST", pace: { clients: 32 }, probes: true },
  { key: "busy_post_new", name: "POSTs of 32 clients, without reuse", method: "POST", pace: { clients: 32 }, probes: false },
];

export async function measurePowerCuts(rounds: number, findings: PartialFindings): Promise<void> {
  const { hosts, end } = await isolatedHosts(2);
  try {
    const [nearHost, farHost] = [hosts[0]!, hosts[1]!];
    const module = import.meta.resolve("./cut-host.ts");
    const [near, far] = [nearHost.load<typeof CutHost>(module), farHost.load<typeof CutHost>(module)];
    const backends = [await near.serve(nearHost.address), await near.serve(nearHost.address), await far.serve(farHost.address)];
    for (const { key, name, ...load } of CASES) {
      const outcomes: CutHost.Outcome[] = [];
      while (outcomes.length < rounds) {
        await near.start(backends, load);
        await farHost.setLink("down");
        await delay(AFTER_CUT_MS);
        outcomes.push(await near.stop());
        await farHost.setLink("up");
      }
      const list = (figure: keyof CutHost.Outcome): string => outcomes.map((outcome) => outcome[figure]).join(", ");
      const value = `${list("failed")} failed; longest ${list("longestMs")} ms`;
      findings.add({ name: `traffic: a power cut during ${name}`, value, samples: rounds }, { [`cut_${key}`]: outcomes });
    }
  } finally {
    await end();
  }
}
