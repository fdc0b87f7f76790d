/** The progress of a CA's replacement, as masters and clients judge and describe it (1.10). */
import { MesarchError } from "../../../util/base/errors.ts";
import { printable } from "../../../util/base/printable.ts";
import type { Renewals, Renewals_Holder as Holder } from "../../../wire/gen/mesarch/v1/credentials.ts";

/** The CA that a token or an identity depends on. An old one is still trusted, and a forgotten one is not. */
export type CaState = "current" | "old" | "forgotten" | "unknown";

const MAX_PRINCIPAL_LENGTH = 64;
const REPEAT_OR_FORCE = "Repeat mesarch authority forget, or add --force to lock them out.";
const IF_RENEWING = "Renewals continue meanwhile. If one never finishes, see that client's log, and check that it can write its identity file.";
const IF_NOT_RENEWING = "Upgrade the clients that cannot renew on request, or restart them with a new certificate.";

export function describeRenewals({ connected, pending }: Renewals): string {
  return `${connected - pending} of ${connected} connected clients have a certificate of the new CA`;
}

/** Returns why the old CAs must stay trusted for now, or undefined if no connected client depends on them. */
export function forgetRefusal({ pending, renewing, examples, isStarting }: Renewals): MesarchError | undefined {
  if (pending === 0 && !isStarting) return undefined;
  if (pending === 0)
    return new MesarchError("conflict", "the leader has only just started, so some daemons may not have connected yet", { remedy: "Try again." });
  const names = [...examples.map(describeHolder), ...(pending > examples.length ? [`and ${pending - examples.length} more`] : [])];
  const remedy = [renewing > 0 && IF_RENEWING, renewing < pending && IF_NOT_RENEWING, REPEAT_OR_FORCE].filter(Boolean).join(" ");
  return new MesarchError("conflict", `the old CA stays trusted, because connected clients would be locked out: ${names.join(", ")}`, { remedy });
}

function describeHolder({ kind, principal, host, renewsOnRequest }: Holder): string {
  const name = printable(principal.slice(0, MAX_PRINCIPAL_LENGTH).toWellFormed());
  return `${kind} ${name} at ${host}${renewsOnRequest ? "" : " (cannot renew on request)"}`;
}
