/** Compares what a host can enforce with what its cluster needs, before `setup` or `join` changes anything. */
import { fetchHostProtection } from "../../security/enrolment.ts";
import type { HostProtection } from "../../wire/gen/mesarch/v1/identity.ts";
import type { Host } from "./host.ts";
import { protectionObstacles } from "./protection-obstacles.ts";
import { readRecord } from "./record.ts";
import { DEFAULT_PROTECTION, requireProtection } from "./required-protection.ts";

/** A host that has an agent already is not checked, so that a repeated command can still repair it. */
export async function gainsAgent({ record, paths }: Host): Promise<boolean> {
  return record.daemons.includes("agent") && (await readRecord(paths))?.daemons.includes("agent") !== true;
}

/** An agent that cannot close ports refuses tasks. A new one starts them if the user has accepted that, or if this is a trial without root. */
export async function withAcceptedPorts(host: Host, isProtectionRequired: boolean): Promise<Host> {
  const isRoot = !isTrial();
  if ((isRoot && isProtectionRequired) || !(await gainsAgent(host))) return host;
  const canClose = isRoot && (await protectionObstacles(host.paths)).accessObstacle === undefined;
  return canClose ? host : host.withRecord({ acceptsOpenPorts: true });
}

/** Checks a host that is about to get an agent in an existing cluster. `read` is called only if the host lacks something. */
export async function checkNewAgentHost({ paths }: Host, read: () => Promise<HostProtection | undefined>): Promise<void> {
  if (isTrial()) return;
  const obstacles = await protectionObstacles(paths);
  if (Object.values(obstacles).every((obstacle) => obstacle === undefined)) return;
  requireProtection((await read()) ?? DEFAULT_PROTECTION, obstacles, "cluster");
}

/** Checks the host of a setup that turns these protections on. */
export async function checkChosenProtection({ record, paths }: Host, chosen: HostProtection): Promise<void> {
  if (!record.daemons.includes("agent") || !Object.values(chosen).includes(true)) return;
  requireProtection({ ...chosen, isRestricted: chosen.isRestricted && !isTrial() }, await protectionObstacles(paths), "options");
}

export function checkJoiningHost(host: Host, masters: readonly string[], token: string): Promise<void> {
  return checkNewAgentHost(host, () => fetchHostProtection(masters, token));
}

/** No package helps a cluster that runs as an ordinary user. The command lists its limitations at the end. */
function isTrial(): boolean {
  return process.geteuid?.() !== 0;
}
