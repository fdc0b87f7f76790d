import type { InstanceView } from "../../frameworks/services/views.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { integer, type Option } from "../config/declare.ts";

export const instanceOption: { readonly instance: Option<number | undefined> } = {
  instance: integer({ doc: "Index of the instance; default: the primary, or the lowest that is ready", min: 0, max: 999_999 }),
};

/** Returns the running instance with this index, or with the lowest one. It prefers the primary, then a ready one, and then one that is not being stopped. */
export function chooseInstance(serviceId: string, instances: readonly InstanceView[], index: number | undefined): InstanceView {
  const rank = ({ isReady, isPrimary, stopReason, hostState }: InstanceView): number => {
    if (isPrimary === true) return -1;
    if (hostState !== undefined) return 3;
    return isReady ? 0 : stopReason === undefined ? 1 : 2;
  };
  const running = instances.filter((instance) => instance.phase === "running" && (index ?? instance.index) === instance.index);
  const [chosen] = running.toSorted((a, b) => rank(a) - rank(b) || a.index - b.index);
  if (chosen !== undefined) return chosen;
  throw new MesarchError("not_found", `${serviceId} has no running instance${index === undefined ? "" : ` with index ${index}`}`, {
    remedy: `See mesarch service status ${serviceId}.`,
  });
}
