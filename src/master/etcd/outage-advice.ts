/**
 * Decides what an operator should do when no member of etcd serves. A restore discards state, and a member that is silent may only be
 * booting. So no case advises one outright.
 *
 *   the members                                the cause                            the advice
 *   some have another CA, and some do not      the cluster was restored elsewhere   join it
 *   a certificate is refused, by either side   a clock, or a certificate            correct that; the quorum may be intact
 *   some are down                              their hosts are off, or booting      start them; the manual, if they are lost for good
 *   all are running                            they cannot talk to each other       check the links and the certificates
 */
import { hostOfEndpoint } from "../../core/model/problems/cluster.ts";
import { JOIN_RESTORED_CLUSTER } from "../../core/model/problems/restore-advice.ts";
import { parseHostPort } from "../../core/model/network/host-port.ts";
import { certificateError, isOtherCaError, isUnansweredError } from "../../util/base/connection-errors.ts";
import { acceptsConnections } from "../../util/net/ports.ts";

export interface MemberContact {
  readonly endpoint: string;
  /** The error of the connection, as Node or gRPC reports it. Undefined if the member is known to run. */
  readonly error: string | undefined;
}

export const CERTIFICATE_ADVICE: string =
  "Check etcd-ca and etcd-cert, and compare the hosts' clocks. To renew the certificate of a host that you have set up or joined, run mesarch setup there.";
const IF_LOST = "Only if most members are lost for good, see docs/recover/cluster-state.md, Restore after the loss of the quorum.";

export function outageAdvice(members: readonly MemberContact[]): string {
  const absent = members.filter(({ error }) => error !== undefined);
  const step =
    absent.length > 0
      ? `etcd waits for ${hostsOf(absent)}. Start the members there, and check that this host reaches them.`
      : "Check that a majority of etcd's members is running, and look in their logs for failed connections and refused certificates.";
  return certificateAdvice(members) ?? `${step} ${IF_LOST}`;
}

/** Returns undefined if no certificate is refused. */
export function certificateAdvice(members: readonly MemberContact[]): string | undefined {
  const foreign = members.filter(({ error = "" }) => isOtherCaError(error));
  if (foreign.length > 0 && foreign.length < members.length) {
    return `The etcd on ${hostsOf(foreign)} has another CA, so the cluster was probably restored there. ${JOIN_RESTORED_CLUSTER}`;
  }
  return members.some(hasRefusedCertificate) ? `A certificate is refused, so etcd may well have its quorum. ${CERTIFICATE_ADVICE}` : undefined;
}

export function hasRefusedCertificate({ error = "" }: Pick<MemberContact, "error">): boolean {
  return certificateError(error) !== undefined;
}

/** A member that has had no quorum since its start accepts connections, but answers no call. It is not one of those that etcd waits for. */
export async function isWaitingMember({ endpoint, error = "" }: MemberContact): Promise<boolean> {
  const address = parseHostPort(endpoint.split("://").at(-1)!);
  return isUnansweredError(error) && address !== undefined && acceptsConnections(address);
}

function hostsOf(members: readonly MemberContact[]): string {
  return [...new Set(members.map(({ endpoint }) => hostOfEndpoint(endpoint)))].join(" and ");
}
