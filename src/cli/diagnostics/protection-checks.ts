/** Names the stored services whose protections do not hold. It judges their definitions itself, so it also works before an upgrade. */
import type { HealthReading } from "../../core/model/problems/workloads.ts";
import { hasOwnAddress } from "../../frameworks/services/definitions/isolation.ts";
import { describeGap, protectionGaps } from "../../frameworks/services/definitions/protection-gaps.ts";
import type { ServiceView } from "../../frameworks/services/views.ts";
import type { ApiClient } from "../../sdk/index.ts";
import { isFromPreviousRelease } from "../previous-release.ts";
import type { ClusterFacts } from "./cluster-facts.ts";
import { type Finding, skipped, someOf, warning } from "./finding.ts";

/** The reader has to act on each service, so these findings name more of them than other checks do. */
const MAX_NAMED = 50;

/** `health` is undefined if the cluster has no services framework. Its error is a finding of another check. */
export async function examineProtections(
  api: Pick<ApiClient, "call">,
  facts: ClusterFacts | undefined,
  health: HealthReading | undefined,
): Promise<readonly Finding[]> {
  if (facts === undefined || health === undefined || "error" in health) return [];
  const reply = await api.call({ path: "/mesarch/v1/services" }).catch((error: Error) => error);
  if (reply instanceof Error) return [skipped("services", `their protections cannot be checked: ${reply.message}`, "Run this command again.")];
  const services = (reply.body as readonly ServiceView[]).filter(({ status }) => status !== "removing");
  return [
    ...checkGaps(services),
    ...(facts.status.network?.settings?.isIsolated === true ? [] : checkOutbound(services)),
    ...(isFromPreviousRelease(reply) ? checkPasswords(services) : []),
  ];
}

function checkGaps(services: readonly ServiceView[]): Finding[] {
  const affected = services.map(({ id, app }) => ({ id, gaps: protectionGaps(app) })).filter(({ gaps }) => gaps.length > 0);
  const findings = affected.slice(0, MAX_NAMED).flatMap(({ id, gaps }) => {
    return gaps.map((gap) => warning("services", `${id}: ${describeGap(gap)}, so its next apply is refused`, gap.remedy));
  });
  const others = affected.slice(MAX_NAMED).map(({ id }) => id);
  if (others.length === 0) return findings;
  const message = `further services have a protection that does not hold: ${someOf(others, MAX_NAMED)}`;
  return [...findings, warning("services", message, "Correct those above, and run this command again.")];
}

function checkOutbound(services: readonly ServiceView[]): Finding[] {
  const ids = services.filter(({ app }) => app.outbound === false && hasOwnAddress(app)).map(({ id }) => id);
  if (ids.length === 0) return [];
  const message = `the cluster network is not isolated, so outbound: false has no effect on ${someOf(ids, MAX_NAMED)}`;
  return [warning("services", message, "An admin can run: mesarch network isolate.")];
}

/** No API returns a secret, so only the user can check the files before the upgrade. */
function checkPasswords(services: readonly ServiceView[]): Finding[] {
  const ids = services.filter(({ app }) => app.routes?.some(({ basicAuth }) => basicAuth !== undefined)).map(({ id }) => id);
  if (ids.length === 0) return [];
  const message = `after the upgrade, a plain password that resembles a hash no longer opens a route. Check the passwords of ${someOf(ids, MAX_NAMED)}`;
  const remedy = "Put {PLAIN} before such a password, for example one of 13 letters and digits; see docs/network/protected-routes.md#passwords.";
  return [warning("upgrade", message, remedy)];
}
