/** Identifies certificates by their content, so that one which serves many host names is handled once. */
import { hash } from "node:crypto";
import { memoized } from "../../util/base/memoized.ts";
import type { Certificate } from "./table.ts";

export const certificateId = memoized(({ chain, key }: Certificate): string => hash("sha256", `${chain}\n${key}`));

/** Gives all hosts with equal certificates the same object. Releases up to 0.3.0 send and save a copy for each host. */
export function shareCertificates(certificates: Map<string, Certificate>): void {
  const byId = new Map<string, Certificate>();
  for (const [host, certificate] of certificates) {
    const first = byId.get(certificateId(certificate));
    if (first === undefined) byId.set(certificateId(certificate), certificate);
    else certificates.set(host, first);
  }
}
