/** Decides which releases may be in one cluster with this one (13.1). No other code compares the releases of daemons. */

/** A rolling upgrade starts from this release or a later one. */
export const OLDEST_PEER_RELEASE = "0.9.0";

/** The services framework lists this in the header `mesarch-features`, and release 0.9.0 does not. */
export const CURRENT_SERVICES_FEATURE = "safeDefaults";

const UPGRADE_REMEDY = `Upgrade every host to ${OLDEST_PEER_RELEASE} first, or stop all masters and agents and upgrade them together: see docs/upgrade/README.md`;
const OLDEST = numbersOf(OLDEST_PEER_RELEASE)!;

/** An ingress reports no version. One whose request lacks `knowsPassthrough` would ignore the passwords or the TLS mode of routes. */
export const OLD_INGRESS_ERROR = `this ingress is older than ${OLDEST_PEER_RELEASE}, and would serve routes without their protection. Upgrade mesarch on its host, and restart mesarch-ingress`;

/** Returns why a daemon with this version is refused, with the remedy. A build whose version is not a release number is accepted. */
export function releaseError(daemon: string, version: string): string | undefined {
  const difference = numbersOf(version)
    ?.map((number, i) => number - OLDEST[i]!)
    .find((each) => each !== 0);
  if (difference === undefined || difference > 0) return undefined;
  return `${daemon} runs mesarch ${numbersOf(version)!.join(".")}, and this version works only with ${OLDEST_PEER_RELEASE} or later. ${UPGRADE_REMEDY}`;
}

function numbersOf(version: string): number[] | undefined {
  return /^(\d{1,6})\.(\d{1,6})\.(\d{1,6})/.exec(version)?.slice(1).map(Number);
}
