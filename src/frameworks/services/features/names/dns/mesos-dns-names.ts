/**
 * Mesos-DNS also lists an app under a single label: `/shop/web` is `web-shop`. Different ids can have the same label, such as
 * `/shop/web` and `/web-shop`. Both ids are valid, so this decides which service is listed.
 */

/** One of the services that have the same label. */
export interface Claim {
  readonly id: string;
  readonly principal: string;
  /** An ISO time. It is empty for a service of release 0.2.0, which counts as older than all others. */
  readonly createdAt: string;
}

const MAX_LABEL_LENGTH = 63;

/** Other domains have only the names that are unique, so every service has a name that no other service can take. */
export function isMesosDnsDomain(domain: string): boolean {
  return domain.startsWith("marathon.") || domain.split(".").includes("mesos");
}

/** A long name is cut. If that would leave dashes at its end, they are skipped, and the next characters are used instead. */
export function mesosDnsLabel(name: string): string {
  const whole = name.replaceAll(".", "-");
  if (whole.length <= MAX_LABEL_LENGTH) return whole;
  const start = whole.slice(0, MAX_LABEL_LENGTH).replace(/(?<!-)-+$/, "");
  return (start + whole.slice(start.length).replace(/^-+/, "")).slice(0, MAX_LABEL_LENGTH);
}

/**
 * The label belongs to the owner of the oldest service, so a later service cannot take another tenant's traffic. Among that owner's
 * services, the one whose id is the label comes first, and then the oldest.
 *
 * If several owners have equally old services, only the service whose id is the label is listed.
 */
export function holderOf(label: string, claims: readonly Claim[]): string | undefined {
  const earliest = claims.map(({ createdAt }) => createdAt).sort()[0];
  const oldest = claims.filter(({ createdAt }) => createdAt === earliest);
  const owners = new Set(oldest.map(({ principal }) => principal));
  const exact = claims.find(({ id }) => id === `/${label}`);
  if (exact !== undefined && owners.has(exact.principal)) return exact.id;
  return owners.size === 1 ? oldest.map(({ id }) => id).sort()[0] : undefined;
}
