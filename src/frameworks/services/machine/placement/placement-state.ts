/** The part of the machine's state that decides where instances may run. */
import { ConstraintChecker } from "../../../common/constraints.ts";
import { Roles } from "../../../common/roles.ts";
import { InverseOffers } from "./inverse-offers.ts";
import { RebalanceState } from "./rebalance-state.ts";

export class PlacementState {
  /** The region of the masters. */
  localRegion: string | undefined;
  readonly constraints: ConstraintChecker = new ConstraintChecker();
  readonly roles: Roles = new Roles();
  readonly inverseOffers = new InverseOffers();
  readonly vacatedAgents = new Set<string>();
  readonly rebalancing: RebalanceState = new RebalanceState();
}
