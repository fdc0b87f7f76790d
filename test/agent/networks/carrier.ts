import { eventually } from "../../support/time/eventually.ts";

/**
 * The kernel can report a new link's carrier a second late, and forwarding is turned on only for links that have one. An agent checks
 * again every five seconds, but the hosts of these tests do not.
 */
export async function untilCarrier(host: { sh: (script: string) => Promise<string> }, device = "eth0"): Promise<void> {
  await eventually(`the carrier of ${device}`, async () => (await host.sh(`ip link show ${device}`)).includes("state UP"));
}
