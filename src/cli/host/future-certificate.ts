/**
 * A host that once ran with a date in the future keeps a certificate for etcd that is not valid yet. A host whose clock is in the past
 * sees the same, and its certificate is sound. The other masters' clocks distinguish the two.
 *
 *   the other members                          the certificate
 *   do not exist                               is replaced, unless etcd's CA is not valid yet either
 *   answer, and most clocks agree with ours    is replaced
 *   answer, and most clocks differ             is kept
 *   do not answer                              is kept
 */
import { X509Certificate } from "node:crypto";
import { hostOfEndpoint } from "../../core/model/problems/cluster.ts";
import { timeoutSignal } from "../../util/async/abort.ts";
import { sendRequest } from "../../util/net/send-request.ts";
import { clientUrl, peerUrl } from "./configs.ts";
import { knownMembers } from "./etcd-failure.ts";
import { readText } from "./files.ts";
import type { Host } from "./host.ts";

/** Far less than certificates are backdated. */
const MAX_SKEW_MS = 3_600_000;
const TIMEOUT_MS = 5_000;

/** All in PEM. `cert` is valid by this host's clock. */
interface ProbeTls {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

export function isNotValidYet(pem: string): boolean {
  try {
    return new X509Certificate(pem).validFromDate.getTime() > Date.now();
  } catch {
    return false;
  }
}

/** `skewsMs` has the clocks of the other members, relative to this host's. It is undefined for one that did not answer. */
export function isClockConfirmed(skewsMs: readonly (number | undefined)[]): boolean {
  const known = skewsMs.filter((skew) => skew !== undefined);
  const agreeing = known.filter((skew) => Math.abs(skew) <= MAX_SKEW_MS);
  return skewsMs.length === 0 || (agreeing.length > 0 && 2 * agreeing.length >= known.length);
}

/** Decides about a certificate that is not valid yet, and reports the decision. */
export async function shouldReplaceFutureCertificate(host: Host, tls: ProbeTls): Promise<boolean> {
  const others = (await knownMembers(host.paths)).filter((url) => url !== clientUrl(host.record.address)).map(hostOfEndpoint);
  const isConfirmed = !isNotValidYet(tls.ca) && isClockConfirmed(await Promise.all(others.map((other) => readSkewMs(other, tls))));
  host.note(
    isConfirmed
      ? "  replacing this host's certificate for etcd, which was issued with a date in the future"
      : `  warning: this host's certificate for etcd is not valid yet. It is kept, because no other master confirms this host's clock ` +
          `(${new Date().toISOString()}). Correct the clock, or start the other masters' hosts, and then repeat the command`,
  );
  return isConfirmed;
}

export async function noteFutureCertificate(host: Host): Promise<void> {
  if (!isNotValidYet((await readText(host.paths.etcdCertificate)) ?? "")) return;
  host.note("warning: this host's certificate for etcd is not valid yet, so etcd refuses it. If this host's clock is right, run mesarch setup.");
}

/**
 * The port for peers answers even without a quorum. The member is not verified, because its certificate may be from the future too.
 * A forged date could only cause a renewal.
 */
async function readSkewMs(address: string, client: ProbeTls): Promise<number | undefined> {
  try {
    const request = { url: new URL("/version", peerUrl(address)), address, headers: {}, tls: { client, skipsVerification: true } };
    const response = await sendRequest(request, timeoutSignal(TIMEOUT_MS));
    response.destroy();
    const skewMs = Date.parse(response.headers.date ?? "") - Date.now();
    return Number.isNaN(skewMs) ? undefined : skewMs;
  } catch {
    return undefined;
  }
}
