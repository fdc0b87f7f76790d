/** How the volumes of a service survive the loss of a host, or of the cluster. */
import type { Retention } from "../../../core/model/copy-tasks.ts";

export interface Durability {
  /** With 1, each instance's volumes have a standby copy on another host. */
  readonly copies: 0 | 1;
  readonly everySeconds: number;
  readonly keep: Retention;
  /** With `recover`, an instance whose host is lost continues on its copy without a command. */
  readonly onHostLoss: "wait" | "recover";
  /** With `recover`: how long an instance runs without contact to its copy and to the framework. */
  readonly leaseSeconds: number;
}
