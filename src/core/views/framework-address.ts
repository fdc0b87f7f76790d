/** Finds the API of a framework by the framework's name, such as `services` (6.12). */
import { printable } from "../../util/base/printable.ts";
import type { FrameworkAddress } from "../../wire/gen/mesarch/v1/operator.ts";
import type { Policy } from "../authorization/policy.ts";
import type { Caller } from "../model/access/caller.ts";
import { accept, type Checked, refuse } from "../model/checked.ts";
import type { Tables } from "../registry/tables.ts";

/** Bounds the work for a name that very many frameworks have. */
const MAX_EXAMINED = 10_000;
/** Only their standbys are known to forward requests. */
const BUILT_IN: readonly string[] = ["services", "cron"];

/** An authenticated caller is given only the address of the principal that the name is bound to, because it sends its credentials there. */
export function frameworkAddress(
  { frameworks, stores }: Tables,
  { trustedFrameworks }: Policy,
  caller: Pick<Caller, "kind">,
  name: string,
): Checked<FrameworkAddress> {
  const bound = trustedFrameworks?.get(name);
  if (bound === undefined && caller.kind !== undefined) {
    return refuse(`no principal is bound to the framework name '${printable(name)}': start the masters with --trusted-frameworks`);
  }
  let found: FrameworkAddress | undefined;
  for (const frameworkId of Iterator.from(frameworks.named(name)).take(MAX_EXAMINED)) {
    const { info, principal, standing } = frameworks.get(frameworkId)!;
    if (!info?.webuiUrl || (bound ?? principal) !== principal) continue;
    const standbys = BUILT_IN.includes(name) ? stores.get(stores.idByFramework(frameworkId) ?? "")?.standbys : undefined;
    found = { frameworkId, principal, url: info.webuiUrl, isConnected: standing?.$case === "subscribed", ...(standbys && { standbys }) };
    if (found.isConnected) break;
  }
  return found === undefined ? refuse(`no framework named '${printable(name)}' has published an address`) : accept(found);
}

/** The addresses of the frameworks that the web UI has pages for, and of their standbys. With `trustedOnly`, only those that a principal is bound to. */
export function bundledFrameworkUrls(tables: Tables, policy: Policy, trustedOnly: boolean, names: readonly string[] = BUILT_IN): string[] {
  return names.flatMap((name) => {
    const found = frameworkAddress(tables, policy, { kind: trustedOnly ? "viewer" : undefined }, name);
    return found.ok ? [found.value.url, ...(found.value.standbys?.urls ?? [])] : [];
  });
}
