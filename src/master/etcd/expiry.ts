/** Warns about certificates that will expire soon, while there is still time to renew them. */
import { X509Certificate } from "node:crypto";
import { certificatesIn } from "../../util/base/pem.ts";
import type { EtcdTls } from "./options.ts";

const DAY_MS = 24 * 60 * 60 * 1000;
/** Automatic renewal happens with a third of the lifetime left, so less than a fifth means that it has failed. */
const WARNING_FRACTION = 0.2;
const MAX_WARNING_MS = 30 * DAY_MS;

interface Validity {
  readonly option: string;
  readonly from: number;
  readonly to: number;
}

/**
 * Returns the validity periods of the certificates from `--<prefix>-ca` and `--<prefix>-cert`. Among the authorities, the one that
 * expires last counts, because the file may still contain old ones.
 */
export function validities({ ca, certificate }: EtcdTls, prefix = "etcd"): Validity[] {
  const authority = read(ca).toSorted((a, b) => b.to - a.to)[0];
  const own = certificate && read(certificate)[0];
  return [...(authority ? [{ option: `${prefix}-ca`, ...authority }] : []), ...(own ? [{ option: `${prefix}-cert`, ...own }] : [])];
}

/** Returns a warning for each certificate that has expired or will soon. `now` is wall-clock time in milliseconds. */
export function expiryWarnings(all: readonly Validity[], now: number): string[] {
  return all.flatMap((each) => {
    const expiry = expiryOf(each, now);
    return expiry === undefined ? [] : [`the certificate of --${each.option} ${expiry}: renew the file, which needs no restart`];
  });
}

/** Returns "expires at …" or "expired at …", or undefined if it is too early to warn. */
export function expiryOf({ from, to }: Pick<Validity, "from" | "to">, now: number): string | undefined {
  if (to - now > Math.min(MAX_WARNING_MS, (to - from) * WARNING_FRACTION)) return undefined;
  const at = new Date(to)
    .toISOString()
    .replace(/:\d\d\.\d+Z$/, " UTC")
    .replace("T", " ");
  return `${now < to ? "expires" : "expired"} at ${at}`;
}

function read(pem: Uint8Array): { readonly from: number; readonly to: number }[] {
  return certificatesIn(pem).flatMap((each) => {
    try {
      const { validFromDate, validToDate } = new X509Certificate(each);
      return [{ from: validFromDate.getTime(), to: validToDate.getTime() }];
    } catch {
      return [];
    }
  });
}
