/** The part of the machine's state that concerns shared volumes (section 24). */
import { MultiMap } from "../../indexes.ts";
import type { Instance } from "../../instances/instance-state.ts";
import type { Service } from "../../state.ts";

export class GuestState {
  /** By the id of a holder: the services with a stored version that names it. */
  readonly services: MultiMap<string, Service> = new MultiMap();
  /** By the task id of the holder's instance. */
  readonly instances: MultiMap<string, Instance> = new MultiMap();
}
