import { ResourceBag } from "./resource-bag.ts";
import { Resources } from "./resources.ts";

/** The resources that one framework's tasks use on an agent in one role. The registry and the allocator both use this accounting. */
export class ResourceUse {
  used = Resources.none;
  /** Resources whose ports or set items are already in `used`. This happens only after an agent registers with conflicting tasks. */
  readonly clashing = new ResourceBag();

  get isEmpty(): boolean {
    return this.used.isEmpty && this.clashing.isEmpty;
  }

  use(resources: Resources): void {
    if (this.used.meets(resources)) this.clashing.add(resources);
    else this.used = this.used.add(resources);
  }

  /** Returns false and changes nothing if the resources are not in use. */
  release(resources: Resources): boolean {
    if (this.clashing.take(resources)) return true;
    const left = this.used.subtract(resources);
    if (left === undefined) return false;
    this.used = left;
    return true;
  }
}
